"""The commands of a trader: place, change and list orders, and read market data. Read ``place`` first."""

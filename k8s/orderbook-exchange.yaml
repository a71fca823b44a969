# A group with accounts, fees, a history and a gateway. The gateway starts with the first API key; see docs/operations.md.
apiVersion: orderbook.dev/v1alpha1
kind: OrderBookGroup
metadata:
  name: exchange
spec:
  accounts: spot
  assets:
  - {name: USDC, decimals: 6}
  pairs:
  - base: ETH
    quote: USDC
    tickSize: "0.01"
    lotSize: "0.001"
    fees: {maker: 1000, taker: 2000}                    # 0.1 % and 0.2 %
    limits: {maxValue: 1000000000000, collarBps: 500}   # 1,000,000 USDC, and 5 % around the last trade
  history: {}
  gateway:
    keysSecret: api-keys

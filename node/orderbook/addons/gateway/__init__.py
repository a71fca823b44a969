"""What the gateways ``binance`` and ``fix`` share: the key file, the access to the group, and the process."""

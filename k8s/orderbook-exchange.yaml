# A group with accounts, fees, a history and a gateway. See docs/venue/kubernetes.md.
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
    fees: {maker: 0.1%, taker: 0.2%}
    limits: {maxValue: 1000000 USDC, collar: 5%}        # prices within 5% of the last trade
  history: {}
  gateway:
    keysSecret: api-keys                                # kubectl orderbook open-account creates this Secret

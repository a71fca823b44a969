# A group with a FIX gateway; see docs/platform/gateway.md. This command creates the Secret with a first session:
#   kubectl orderbook api-keys add desk alice --fix ALICE1
apiVersion: orderbook.dev/v1alpha1
kind: OrderBookGroup
metadata:
  name: desk
spec:
  pairs:
  - {base: ETH, quote: USDC, tickSize: "0.01", lotSize: "0.001"}
  fix:
    keysSecret: api-keys

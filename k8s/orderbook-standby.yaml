# A standby for the group in orderbook-archive.yaml, usually in another cluster.
apiVersion: orderbook.dev/v1alpha1
kind: OrderBookGroup
metadata:
  name: eth-standby
spec:
  pairs:                          # applied from the promotion on
  - {base: ETH, quote: USDC, tickSize: "0.01", lotSize: "0.001"}
  bootstrap:
    standby:
      url: s3://backups/eth
      secret: object-store
      promote: false              # stop the other group, then set it to true; this cannot be undone
      # sourceIndex: 18250        # last index of the other group, if known; the promotion then counts lost entries
  archive:                        # written from the promotion on
    url: s3://backups/eth-standby
    secret: object-store

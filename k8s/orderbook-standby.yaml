# A standby for the group in orderbook-archive.yaml, usually in another cluster.
apiVersion: orderbook.dev/v1alpha1
kind: OrderBookGroup
metadata:
  name: eth-standby
spec:
  pairs:                          # applied from the promotion on; kubectl orderbook promote shows what changes
  - {base: ETH, quote: USDC, tickSize: "0.01", lotSize: "0.001"}
  bootstrap:
    standby:
      url: s3://backups/eth
      secret: object-store
      publicKeys:                 # replace it with status.archivePublicKey of the other group
      - "3d4017c3e843895a92b70aa74d1b7ebc9c982ccf2ec4968cc0cd55f12af4660c"
      promote: false              # true fences the other group and takes over
      # token: 18250-2c4bc73a5f133677   # status.demotionToken of the other group, for a move without a loss
      # sourceIndex: 18250        # last index of the other group, if known; the promotion then counts lost entries
  archive:                        # required; written from the promotion on
    url: s3://backups/eth-standby
    secret: object-store

# All fields of an OrderBookGroup and their defaults. `kubectl explain obg.spec` describes them. Fields marked "allow" must
# be allowed in the chart of the operator (value `allow`).
apiVersion: orderbook.dev/v1alpha1
kind: OrderBookGroup
metadata:
  name: eth-full                  # at most 40 characters
spec:
  replicas: 5                     # 1, 3 (default), 5 or 7; or use kubectl scale obg/eth-full --replicas=3
  image: registry.example.com/orderbook:0.1.0   # allow; default: the operator's own image
  imagePullPolicy: IfNotPresent   # default
  imagePullSecrets:               # default: none
  - name: registry-example-com

  accounts: spot                  # default none: no balances and no fees; immutable
  assets:                         # can be added but not changed; unlisted assets have 8 decimals
  - {name: USDC, decimals: 6, smallSupply: false}   # 10 or more decimals need smallSupply: true

  pairs:                          # removing one does not delist it; tickSize and lotSize are immutable
  - base: ETH
    quote: USDC
    tickSize: "0.01"              # a price of 1 is 0.01 USDC
    lotSize: "0.001"              # a quantity of 1 is 0.001 ETH
    fillsKept: 1000               # default; 0 to 100000, immutable
    startHalted: false            # default; with true it trades only after `kubectl orderbook admin resume`
    limits:                       # default: none; a member then sizes its book for the request
      maxQuantity: 1000 ETH
      minPrice: 0.01 USDC
      maxPrice: 100000 USDC
      maxValue: 1000000 USDC
      minValue: 1 USDC
      minQuantity: 0.001 ETH
      preventSelfTrade: true      # an order cancels its trader's resting orders instead of trading with them
      collar: 5%                  # around the last trade
      referencePrice: 3000 USDC   # stands for the last trade until there is one
    fees: {maker: 0.1%, taker: 0.2%}   # default: none

  storage:
    size: 8Gi                     # default 4Gi; a volume cannot shrink
    storageClass: standard        # default: that of the cluster; immutable
    retention: Retain             # default; Delete deletes claims that are no longer used

  archive:                        # default: none
    url: s3://backups/eth-full    # or gs://, az://
    secret: object-store          # Secret with the variables of the store; it needs the label orderbook.dev/mountable=true
    interval: 5s                  # default
    snapshotInterval: 1h          # default
    retention:                    # default: keep everything; an object is deleted when neither limit needs it
      days: 30
      snapshots: 3

  demoted: false                  # default; true freezes the group for a planned move

  bootstrap:                      # default: start empty; only for a new group
    restore:                      # or standby; see orderbook-standby.yaml
      url: s3://backups/eth
      secret: object-store
      publicKeys:                 # status.archivePublicKey of the archived group
      - "3d4017c3e843895a92b70aa74d1b7ebc9c982ccf2ec4968cc0cd55f12af4660c"
      unverified: false           # default; true in place of publicKeys, if these are lost
      force: false                # default; true takes over without the fence or the end of the archive
      supersede: false            # default; true also fences a group that has already taken over
      inspect: false              # default; true makes a copy that fences nothing and has no archive
      until: "2026-03-17T09:30:00Z"                   # or an index in quotes; default: the end of the archive
      incarnation: 5f0c1d6e8a2b4c7d9e3f0a1b2c3d4e5f   # default: the newest

  history:                        # default: none; {} is SQLite on a volume
    databaseSecret: postgres-app  # Secret with a postgresql:// URL in uri; it needs the label orderbook.dev/mountable=true
    size: 4Gi                     # default; only for SQLite
    replicas: 2                   # default 1; more need PostgreSQL
    retentionDays: 90             # default 0: trades and finished orders are never deleted
    skipArchives: [s3://lost/eth] # default: none; archives that are gone, for which the history records a gap
    resources: {requests: {cpu: 100m, memory: 256Mi}}   # default

  gateway:                        # default: none; requires history and accounts: spot
    keysSecret: api-keys          # Secret with keys.jsonl; it needs the same label
    tlsSecret: api-example-com    # default: a certificate of the group's CA; it needs the same label
    replicas: 2                   # default
    requestWeight: 6000           # default; in a minute, on each pod
    orders: 100                   # default; in ten seconds, on each pod
    service: {type: LoadBalancer} # like service below
    clientsFrom:                  # like networkPolicy.clientsFrom below
    - ipBlock: {cidr: 0.0.0.0/0}
    resources: {requests: {cpu: 100m, memory: 256Mi}}   # default

  fix:                            # default: none; the FIX gateway. Its other fields are like those of gateway
    keysSecret: api-keys          # must be the Secret of gateway, if there is one
    compId: ORDERBOOK             # default; clients send it as TargetCompID
    tlsSecret: fix-example-com
    replicas: 2                   # default
    service: {type: LoadBalancer}
    clientsFrom:
    - ipBlock: {cidr: 192.0.2.0/24}
    resources: {requests: {cpu: 100m, memory: 256Mi}}   # default

  raft:
    heartbeat: 100ms              # default
    electionTimeout: 500ms        # default; at least 5 heartbeats
    snapshotEvery: 50000          # default; in log entries

  streams:
    retention:                    # past events for clients that resume a stream
      entries: 200000             # default
      memory: 512Mi               # default: an eighth of a member's memory, at most 256Mi

  auth:
    mode: tokens                  # default; with none every client is an administrator
    anonymous: observer           # default none; observer can read market data without a token
    hostNames:                    # default: none; other host names for clients without a token
      - eth.example.com

  tls:
    auto: true                    # default; the operator issues and renews certificates; immutable
    secret: eth-example-com       # default: none; Secret with your own certificate for clients; it needs the label
                                  # orderbook.dev/mountable=true

  resources:
    requests:
      cpu: "2"                    # default 100m
      memory: 4Gi                 # default: the limit, or else 1Gi
    limits:                       # default: none; a member then sizes its book for the request
      cpu: "4"
      memory: 4Gi

  scheduling:
    nodeSelector:
      kubernetes.io/os: linux
    tolerations:                  # allow
    - key: dedicated
      operator: Equal
      value: trading
      effect: NoSchedule
    affinity:
      podAntiAffinity:
        preferredDuringSchedulingIgnoredDuringExecution:
        - weight: 50
          podAffinityTerm:
            topologyKey: kubernetes.io/hostname
            labelSelector:
              matchLabels:
                workload: batch
    topologySpreadConstraints:    # default: both, with ScheduleAnyway
    - topologyKey: topology.kubernetes.io/zone
      maxSkew: 1
      whenUnsatisfiable: ScheduleAnyway
    - topologyKey: kubernetes.io/hostname
      maxSkew: 1
      whenUnsatisfiable: DoNotSchedule
    priorityClassName: trading    # allow

  pod:                            # allow
    labels:
      team: markets
    annotations:
      example.com/owner: markets@example.com
    env:                          # literal values; names that start with ORDERBOOK_ are reserved
    - name: TZ
      value: UTC

  monitoring:
    serviceMonitor: true          # default; has no effect if the cluster has no ServiceMonitors
    labels:
      release: prometheus
    interval: 15s                 # default

  networkPolicy:
    enabled: true                 # default
    clientsFrom:                  # default: all pods of the namespace; [] allows none
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: trading
      podSelector:
        matchExpressions:
        - key: role
          operator: In
          values: [trader, observer]
    - ipBlock:
        cidr: 10.0.0.0/8
        except: [10.1.0.0/16]
    metricsFrom:                  # default: all pods of the cluster
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: monitoring

  service:
    type: LoadBalancer            # default ClusterIP; LoadBalancer needs an ipBlock in clientsFrom; NodePort is open to all
    nodePort: 31843               # default: any; only with NodePort and LoadBalancer
    annotations:                  # allow
      example.com/load-balancer-scope: internal

  paused: false                   # default; with true the operator does not change pods, members and pairs
  minReady: 10s                   # default; how long an updated pod must be ready before the next one is replaced
  progressDeadline: 10m           # default; an update that is not ready by then is rolled back

# Generated from operator/orderbook_operator by `make generate`. Edit the models there, not this file.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: orderbookgroups.orderbook.dev
spec:
  group: orderbook.dev
  scope: Namespaced
  names:
    kind: OrderBookGroup
    listKind: OrderBookGroupList
    plural: orderbookgroups
    singular: orderbookgroup
    shortNames:
    - obg
    categories:
    - orderbook
  versions:
  - name: v1alpha1
    served: true
    storage: true
    additionalPrinterColumns:
    - name: Ready
      type: string
      jsonPath: .status.ready
      description: Ready voters, and desired number
      priority: 0
    - name: Status
      type: string
      jsonPath: .status.phase
      description: Summary of the conditions
      priority: 0
    - name: Leader
      type: string
      jsonPath: .status.leader
      description: Name of the leader
      priority: 0
    - name: Quorate
      type: string
      jsonPath: .status.conditions[?(@.type=="Quorate")].status
      description: Whether a quorum has confirmed the leader
      priority: 1
    - name: Pairs
      type: integer
      jsonPath: .status.pairs
      description: Number of trading pairs
      priority: 1
    - name: Version
      type: integer
      jsonPath: .status.version
      description: Version of the matching rules
      priority: 1
    - name: Term
      type: integer
      jsonPath: .status.term
      description: Raft term
      priority: 1
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
      description: Age of the resource
      priority: 0
    subresources:
      status: {}
      scale:
        specReplicasPath: .spec.replicas
        statusReplicasPath: .status.replicas
        labelSelectorPath: .status.selector
    schema:
      openAPIV3Schema:
        description: A replicated limit order book. Its members agree on every order through Raft and match by price and time.
        type: object
        properties:
          apiVersion:
            type: string
            description: 'API version of the resource: orderbook.dev/v1alpha1.'
          kind:
            type: string
            description: 'Kind of the resource: OrderBookGroup.'
          metadata:
            type: object
          spec:
            description: The desired state of the group.
            type: object
            properties:
              replicas:
                description: 'Number of voting members: 1, 3, 5 or 7. The group works while a majority of them is running.
                  kubectl scale changes this field.'
                type: integer
                format: int32
                default: 3
                x-kubernetes-validations:
                - message: replicas must be 1, 3, 5 or 7; an even number tolerates no more failures than the odd number below
                    it
                  rule: self in [1, 3, 5, 7]
              image:
                description: Image of the nodes. By default the operator's own. The chart of the operator must allow other
                  repositories. A change starts a rolling update.
                type: string
                maxLength: 512
                x-kubernetes-validations:
                - message: must be an image reference, such as registry.example.com/orderbook:1.0
                  rule: self.matches('^[a-zA-Z0-9][-a-zA-Z0-9._/:@]*$')
              imagePullPolicy:
                description: When to pull the image.
                type: string
                enum:
                - Always
                - IfNotPresent
                - Never
                default: IfNotPresent
              imagePullSecrets:
                description: Secrets for pulling the image from a private registry.
                type: array
                items:
                  description: Reference to a Secret of type kubernetes.io/dockerconfigjson.
                  type: object
                  properties:
                    name:
                      description: Name of the Secret.
                      type: string
                      maxLength: 253
                      x-kubernetes-validations:
                      - message: 'must be an object name: at most 253 lower-case letters, digits, ''-'' and ''.'''
                        rule: self.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')
                  required:
                  - name
                maxItems: 8
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              accounts:
                description: With spot, traders have balances, and orders need funds and pay fees. It is immutable. A restored
                  group or a standby needs the value of the archived group.
                type: string
                enum:
                - none
                - spot
                default: none
              assets:
                description: 'Assets with other than 8 decimals; only with accounts: spot. Add an asset before or with its
                  first pair.'
                type: array
                items:
                  description: An asset of the accounts.
                  type: object
                  properties:
                    name:
                      description: Name of the asset, such as USDC.
                      type: string
                      maxLength: 32
                      x-kubernetes-validations:
                      - message: 'must be the name of an asset: 1 to 32 letters, digits, ''.'', ''-'' and ''_'', the first
                          a letter or digit'
                        rule: self.matches('^[A-Za-z0-9][A-Za-z0-9._-]{0,31}$')
                    decimals:
                      description: Number of digits after the point in a balance. With 6, the unit of the asset is 0.000001.
                      type: integer
                      format: int32
                      maximum: 18
                      minimum: 0
                    smallSupply:
                      description: Confirms 10 or more decimals. All accounts together can have 4.6 billion with 9 decimals,
                        but 4.6 with 18.
                      type: boolean
                      default: false
                  required:
                  - name
                  - decimals
                  x-kubernetes-validations:
                  - message: 'with more than 9 decimals, the supply of an asset stays below a billion; use fewer, or confirm
                      with smallSupply: true'
                    rule: self.decimals <= 9 || self.smallSupply
                maxItems: 64
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              pairs:
                description: Trading pairs. A pair that is removed here keeps trading with its last settings; to close it,
                  halt and delist it with `kubectl orderbook`. The operator lists a delisted pair again only if its revision
                  is raised.
                type: array
                items:
                  description: A trading pair. Its limits and fees can be changed at any time, and the rest with a new revision.
                  type: object
                  properties:
                    base:
                      description: The asset that is bought and sold, such as ETH.
                      type: string
                      maxLength: 32
                      x-kubernetes-validations:
                      - message: 'must be the name of an asset: 1 to 32 letters, digits, ''.'', ''-'' and ''_'', the first
                          a letter or digit'
                        rule: self.matches('^[A-Za-z0-9][A-Za-z0-9._-]{0,31}$')
                    quote:
                      description: The asset in which prices are quoted, such as USDC.
                      type: string
                      maxLength: 32
                      x-kubernetes-validations:
                      - message: 'must be the name of an asset: 1 to 32 letters, digits, ''.'', ''-'' and ''_'', the first
                          a letter or digit'
                        rule: self.matches('^[A-Za-z0-9][A-Za-z0-9._-]{0,31}$')
                    tickSize:
                      description: Smallest price step, in units of the quote asset. The API expresses prices in ticks.
                      type: string
                      maxLength: 36
                      x-kubernetes-validations:
                      - message: must be a positive decimal in quotes, of at most 36 characters, without unnecessary zeros,
                          such as '0.01'
                        rule: self != '0' && self.matches('^(0|[1-9][0-9]*)([.][0-9]*[1-9])?$')
                    lotSize:
                      description: Smallest quantity step, in units of the base asset. The API expresses quantities in lots.
                      type: string
                      maxLength: 36
                      x-kubernetes-validations:
                      - message: must be a positive decimal in quotes, of at most 36 characters, without unnecessary zeros,
                          such as '0.01'
                        rule: self != '0' && self.matches('^(0|[1-9][0-9]*)([.][0-9]*[1-9])?$')
                    fillsKept:
                      description: Number of recent fills that every node keeps for queries.
                      type: integer
                      format: int32
                      default: 1000
                      maximum: 100000
                      minimum: 0
                    limits:
                      description: Limits of new orders.
                      type: object
                      default:
                        preventSelfTrade: false
                      properties:
                        maxQuantity:
                          description: Largest quantity of an order, such as 100 ETH.
                          type: string
                          maxLength: 72
                          x-kubernetes-validations:
                          - message: must be an amount such as '1000000 USDC', or 'none'
                            rule: self.matches('^([0-9]+([.][0-9]+)?( [^ ]+)?|none|no limit)$')
                        minPrice:
                          description: Lowest price of an order, such as 10 USDC.
                          type: string
                          maxLength: 72
                          x-kubernetes-validations:
                          - message: must be an amount such as '1000000 USDC', or 'none'
                            rule: self.matches('^([0-9]+([.][0-9]+)?( [^ ]+)?|none|no limit)$')
                        maxPrice:
                          description: Highest price of an order, such as 100000 USDC.
                          type: string
                          maxLength: 72
                          x-kubernetes-validations:
                          - message: must be an amount such as '1000000 USDC', or 'none'
                            rule: self.matches('^([0-9]+([.][0-9]+)?( [^ ]+)?|none|no limit)$')
                        maxValue:
                          description: Largest value of an order, such as 1000000 USDC.
                          type: string
                          maxLength: 72
                          x-kubernetes-validations:
                          - message: must be an amount such as '1000000 USDC', or 'none'
                            rule: self.matches('^([0-9]+([.][0-9]+)?( [^ ]+)?|none|no limit)$')
                        collar:
                          description: Largest distance of an order's price from the last trade, such as 5%. It is a multiple
                            of 0.01%.
                          type: string
                          maxLength: 16
                          x-kubernetes-validations:
                          - message: must be a percentage with up to 4 decimals, such as '0.1%', or 'none'
                            rule: self.matches('^(([0-9]{1,2}([.][0-9]{1,4})?|100) ?%|none|no limit)$')
                        referencePrice:
                          description: Price around which the collar lies until the first trade. It is ignored after that.
                          type: string
                          maxLength: 72
                          x-kubernetes-validations:
                          - message: must be an amount such as '1000000 USDC', or 'none'
                            rule: self.matches('^([0-9]+([.][0-9]+)?( [^ ]+)?|none|no limit)$')
                        minQuantity:
                          description: Least quantity of an order, such as 0.01 ETH.
                          type: string
                          maxLength: 72
                          x-kubernetes-validations:
                          - message: must be an amount such as '1000000 USDC', or 'none'
                            rule: self.matches('^([0-9]+([.][0-9]+)?( [^ ]+)?|none|no limit)$')
                        minValue:
                          description: Least value of an order, such as 5 USDC.
                          type: string
                          maxLength: 72
                          x-kubernetes-validations:
                          - message: must be an amount such as '1000000 USDC', or 'none'
                            rule: self.matches('^([0-9]+([.][0-9]+)?( [^ ]+)?|none|no limit)$')
                        preventSelfTrade:
                          description: 'No trader trades with itself: an order without a self-trade mode cancels its trader''s
                            resting order.'
                          type: boolean
                          default: false
                      x-kubernetes-validations:
                      - fieldPath: .minPrice
                        message: minPrice must not be above maxPrice
                        rule: '!has(self.minPrice) || self.minPrice.startsWith(''no'') || !has(self.maxPrice) || self.maxPrice.startsWith(''no'')
                          || double(self.minPrice.split('' '')[0]) <= double(self.maxPrice.split('' '')[0])'
                      - fieldPath: .minQuantity
                        message: minQuantity must not be above maxQuantity
                        rule: '!has(self.minQuantity) || self.minQuantity.startsWith(''no'') || !has(self.maxQuantity) ||
                          self.maxQuantity.startsWith(''no'') || double(self.minQuantity.split('' '')[0]) <= double(self.maxQuantity.split(''
                          '')[0])'
                      - fieldPath: .minValue
                        message: minValue must not be above maxValue
                        rule: '!has(self.minValue) || self.minValue.startsWith(''no'') || !has(self.maxValue) || self.maxValue.startsWith(''no'')
                          || double(self.minValue.split('' '')[0]) <= double(self.maxValue.split('' '')[0])'
                    fees:
                      description: 'Fees as a part of what an order receives. They require accounts: spot.'
                      type: object
                      properties:
                        maker:
                          description: Fee of the resting order, such as 0.1%.
                          type: string
                          maxLength: 16
                          x-kubernetes-validations:
                          - message: must be a percentage with up to 4 decimals, such as '0.1%', or 'none'
                            rule: self.matches('^(([0-9]{1,2}([.][0-9]{1,4})?|100) ?%|none|no limit)$')
                        taker:
                          description: Fee of the incoming order, such as 0.2%.
                          type: string
                          maxLength: 16
                          x-kubernetes-validations:
                          - message: must be a percentage with up to 4 decimals, such as '0.1%', or 'none'
                            rule: self.matches('^(([0-9]{1,2}([.][0-9]{1,4})?|100) ?%|none|no limit)$')
                    startHalted:
                      description: Whether the pair starts halted, until `kubectl orderbook admin resume`. A later change
                        has no effect.
                      type: boolean
                      default: false
                    revision:
                      description: Raise it to list the pair again after it is delisted, with the same or another tickSize
                        and lotSize.
                      type: integer
                      format: int32
                      default: 0
                      maximum: 1024
                      minimum: 0
                  required:
                  - base
                  - quote
                  - tickSize
                  - lotSize
                  x-kubernetes-validations:
                  - fieldPath: .limits
                    message: minQuantity, maxQuantity must be in the base asset
                    rule: (!has(self.limits.minQuantity) || self.limits.minQuantity.startsWith('no') || !self.limits.minQuantity.contains('
                      ') || self.limits.minQuantity.endsWith(' ' + self.base)) && (!has(self.limits.maxQuantity) || self.limits.maxQuantity.startsWith('no')
                      || !self.limits.maxQuantity.contains(' ') || self.limits.maxQuantity.endsWith(' ' + self.base))
                  - fieldPath: .limits
                    message: minPrice, maxPrice, referencePrice, minValue, maxValue must be in the quote asset
                    rule: (!has(self.limits.minPrice) || self.limits.minPrice.startsWith('no') || !self.limits.minPrice.contains('
                      ') || self.limits.minPrice.endsWith(' ' + self.quote)) && (!has(self.limits.maxPrice) || self.limits.maxPrice.startsWith('no')
                      || !self.limits.maxPrice.contains(' ') || self.limits.maxPrice.endsWith(' ' + self.quote)) && (!has(self.limits.referencePrice)
                      || self.limits.referencePrice.startsWith('no') || !self.limits.referencePrice.contains(' ') || self.limits.referencePrice.endsWith('
                      ' + self.quote)) && (!has(self.limits.minValue) || self.limits.minValue.startsWith('no') || !self.limits.minValue.contains('
                      ') || self.limits.minValue.endsWith(' ' + self.quote)) && (!has(self.limits.maxValue) || self.limits.maxValue.startsWith('no')
                      || !self.limits.maxValue.contains(' ') || self.limits.maxValue.endsWith(' ' + self.quote))
                  - fieldPath: .quote
                    message: base and quote must be different assets
                    rule: self.base != self.quote
                  - fieldPath: .tickSize
                    message: tickSize is fixed while the pair is listed; also raise revision, and then delist the pair
                    reason: FieldValueForbidden
                    rule: self.tickSize == oldSelf.tickSize || self.revision != oldSelf.revision
                  - fieldPath: .lotSize
                    message: lotSize is fixed while the pair is listed; also raise revision, and then delist the pair
                    reason: FieldValueForbidden
                    rule: self.lotSize == oldSelf.lotSize || self.revision != oldSelf.revision
                  - fieldPath: .fillsKept
                    message: fillsKept is fixed while the pair is listed; also raise revision, and then delist the pair
                    reason: FieldValueForbidden
                    rule: self.fillsKept == oldSelf.fillsKept || self.revision != oldSelf.revision
                maxItems: 128
                x-kubernetes-list-map-keys:
                - base
                - quote
                x-kubernetes-list-type: map
              storage:
                description: Volumes of the members.
                type: object
                default:
                  size: 4Gi
                  retention: Retain
                properties:
                  size:
                    description: Size of each member's volume. It can be increased while the pods are running if the StorageClass
                      supports it. It cannot be reduced below status.storageSize.
                    default: 4Gi
                    anyOf:
                    - type: integer
                    - type: string
                    maxLength: 32
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: must be a quantity from 1Gi to 64Ti, such as 4Gi
                      rule: isQuantity(string(self)) && quantity(string(self)).compareTo(quantity('1Gi')) >= 0 && quantity(string(self)).compareTo(quantity('64Ti'))
                        <= 0
                  storageClass:
                    description: StorageClass of the volumes. By default that of the cluster.
                    type: string
                    maxLength: 253
                    x-kubernetes-validations:
                    - message: 'must be an object name: at most 253 lower-case letters, digits, ''-'' and ''.'''
                      rule: self.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')
                  retention:
                    description: Whether to keep or delete a volume claim after its member has left the group, or after the
                      group was deleted.
                    type: string
                    enum:
                    - Retain
                    - Delete
                    default: Retain
                x-kubernetes-validations:
                - message: storage.storageClass is immutable, because volumes cannot change it; create another group instead
                  reason: FieldValueForbidden
                  rule: has(self.storageClass) == has(oldSelf.storageClass) && (!has(self.storageClass) || self.storageClass
                    == oldSelf.storageClass)
              archive:
                description: Continuous backup of the log and of snapshots to object storage. A change starts a rolling update.
                  Another url moves the archive, and must be empty. After a removal, nothing is payable until the archive
                  is abandoned.
                type: object
                properties:
                  url:
                    description: Bucket and prefix of the archive, such as s3://backups/eth. An archive belongs to one group.
                    type: string
                    maxLength: 512
                    x-kubernetes-validations:
                    - message: must be an s3://, gs:// or az:// URL without a final '/', such as s3://backups/eth
                      rule: self.matches('^(s3|gs|az):/(/[A-Za-z0-9_][-A-Za-z0-9._=]*)+$')
                  secret:
                    description: Name of a Secret with the variables of the store, such as AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY,
                      AWS_REGION and AWS_ENDPOINT_URL, and optionally ca.crt. It must have the label orderbook.dev/mountable=true.
                    type: string
                    maxLength: 253
                    x-kubernetes-validations:
                    - message: 'must be an object name: at most 253 lower-case letters, digits, ''-'' and ''.'''
                      rule: self.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')
                  interval:
                    description: Time after which new entries are archived. Entries that are not archived yet are lost with
                      the last volume.
                    type: string
                    default: 5s
                    maxLength: 16
                    x-kubernetes-validations:
                    - message: must be a duration from 1s to 1h, such as 100ms, 2s or 1m30s
                      rule: self.matches('^([0-9]{1,6}(ms|s|m|h)){1,4}$') && duration(self) >= duration('1s') && duration(self)
                        <= duration('1h')
                  snapshotInterval:
                    description: Time between two snapshots in the archive. A restore replays the entries after the nearest
                      one.
                    type: string
                    default: 1h
                    maxLength: 16
                    x-kubernetes-validations:
                    - message: must be a duration from 10s to 24h, such as 100ms, 2s or 1m30s
                      rule: self.matches('^([0-9]{1,6}(ms|s|m|h)){1,4}$') && duration(self) >= duration('10s') && duration(self)
                        <= duration('24h')
                  retention:
                    description: How much is kept. An object is deleted when neither limit needs it. By default everything
                      is kept.
                    type: object
                    default:
                      days: 0
                      snapshots: 0
                    properties:
                      days:
                        description: Number of past days to which the group can be restored.
                        type: integer
                        format: int32
                        default: 0
                        maximum: 36500
                        minimum: 0
                      snapshots:
                        description: Number of snapshots that are kept, with all entries after them.
                        type: integer
                        format: int32
                        default: 0
                        maximum: 100000
                        minimum: 0
                required:
                - url
                - secret
              demoted:
                description: Whether to freeze the group for a planned move. It then rejects all commands, and status.demotionToken
                  has the token for the standby. Setting it back lets the group continue, unless a successor has fenced it.
                type: boolean
                default: false
              bootstrap:
                description: Archive from which a new group starts; by default it starts empty. It can be removed once the
                  group has started.
                type: object
                properties:
                  restore:
                    description: Start with a state from the archive of another group.
                    type: object
                    properties:
                      url:
                        description: Bucket and prefix of the archive, such as s3://backups/eth. An archive belongs to one
                          group.
                        type: string
                        maxLength: 512
                        x-kubernetes-validations:
                        - message: must be an s3://, gs:// or az:// URL without a final '/', such as s3://backups/eth
                          rule: self.matches('^(s3|gs|az):/(/[A-Za-z0-9_][-A-Za-z0-9._=]*)+$')
                      secret:
                        description: Name of a Secret with the variables of the store, such as AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY,
                          AWS_REGION and AWS_ENDPOINT_URL, and optionally ca.crt. It must have the label orderbook.dev/mountable=true.
                        type: string
                        maxLength: 253
                        x-kubernetes-validations:
                        - message: 'must be an object name: at most 253 lower-case letters, digits, ''-'' and ''.'''
                          rule: self.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')
                      publicKeys:
                        description: The status.archivePublicKey of the other group, and those of its successors to supersede.
                        type: array
                        items:
                          type: string
                          maxLength: 64
                          x-kubernetes-validations:
                          - message: 'must be a public key as in status.archivePublicKey: 64 hexadecimal digits'
                            rule: self.matches('^[0-9a-f]{64}$')
                        maxItems: 16
                        x-kubernetes-list-type: atomic
                      unverified:
                        description: Whether to read without publicKeys, if these are lost. Any writer of the bucket can then
                          have forged balances.
                        type: boolean
                        default: false
                      force:
                        description: Whether to take over even if the other group cannot be fenced, or its archive cannot
                          be read to the end. Money can then be paid twice.
                        type: boolean
                        default: false
                      supersede:
                        description: Whether to fence a group that has already taken over from this archive, and to continue
                          from its archive.
                        type: boolean
                        default: false
                      until:
                        description: 'Last entry to restore: its index, or a time such as 2026-03-17T09:30:00Z. By default
                          the end of the archive.'
                        type: string
                        maxLength: 32
                        x-kubernetes-validations:
                        - message: must be a log index or a time with its zone, in quotes, such as '18250' or '2026-03-17T09:30:00Z'
                          rule: self.matches('^([1-9][0-9]{0,17}|[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}([.][0-9]{1,3})?(Z|[-+][0-9]{2}:[0-9]{2}))$')
                      incarnation:
                        description: History to restore if the archived group was recovered from a lost majority. By default
                          the newest one.
                        type: string
                        maxLength: 32
                        x-kubernetes-validations:
                        - message: 'must be an incarnation: 32 hexadecimal digits'
                          rule: self.matches('^[0-9a-f]{32}$')
                      inspect:
                        description: Whether to create a copy for inspection. It leaves the archived group running, and never
                          pays anything out.
                        type: boolean
                        default: false
                    required:
                    - url
                    - secret
                    x-kubernetes-validations:
                    - fieldPath: .publicKeys
                      message: 'set either publicKeys, to status.archivePublicKey of the archived group, or unverified: true'
                      rule: self.unverified != (has(self.publicKeys) && size(self.publicKeys) > 0)
                    - fieldPath: .inspect
                      message: force and supersede are for a takeover; a copy for inspection fences nothing
                      rule: '!self.inspect || !(self.force || self.supersede)'
                  standby:
                    description: Follow the archive of another group and answer reads, but accept no orders until the promotion.
                    type: object
                    properties:
                      url:
                        description: Bucket and prefix of the archive, such as s3://backups/eth. An archive belongs to one
                          group.
                        type: string
                        maxLength: 512
                        x-kubernetes-validations:
                        - message: must be an s3://, gs:// or az:// URL without a final '/', such as s3://backups/eth
                          rule: self.matches('^(s3|gs|az):/(/[A-Za-z0-9_][-A-Za-z0-9._=]*)+$')
                      secret:
                        description: Name of a Secret with the variables of the store, such as AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY,
                          AWS_REGION and AWS_ENDPOINT_URL, and optionally ca.crt. It must have the label orderbook.dev/mountable=true.
                        type: string
                        maxLength: 253
                        x-kubernetes-validations:
                        - message: 'must be an object name: at most 253 lower-case letters, digits, ''-'' and ''.'''
                          rule: self.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')
                      publicKeys:
                        description: The status.archivePublicKey of the other group, and those of its successors to supersede.
                        type: array
                        items:
                          type: string
                          maxLength: 64
                          x-kubernetes-validations:
                          - message: 'must be a public key as in status.archivePublicKey: 64 hexadecimal digits'
                            rule: self.matches('^[0-9a-f]{64}$')
                        maxItems: 16
                        x-kubernetes-list-type: atomic
                      unverified:
                        description: Whether to read without publicKeys, if these are lost. Any writer of the bucket can then
                          have forged balances.
                        type: boolean
                        default: false
                      force:
                        description: Whether to take over even if the other group cannot be fenced, or its archive cannot
                          be read to the end. Money can then be paid twice.
                        type: boolean
                        default: false
                      supersede:
                        description: Whether to fence a group that has already taken over from this archive, and to continue
                          from its archive.
                        type: boolean
                        default: false
                      promote:
                        description: Whether to fence the other group and to take over. It can be withdrawn only while it
                          is refused.
                        type: boolean
                        default: false
                      token:
                        description: The status.demotionToken of the other group. The promotion is then refused unless it
                          loses nothing.
                        type: string
                        maxLength: 36
                        x-kubernetes-validations:
                        - message: 'must be a token as in status.demotionToken: <index>-<hash>'
                          rule: self.matches('^[1-9][0-9]{0,18}-[0-9a-f]{16}$')
                      sourceIndex:
                        description: Last index of the other group, if it is known. The promotion then reports the number
                          of lost entries.
                        type: integer
                        format: int64
                        maximum: 9007199254740991
                        minimum: 1
                    required:
                    - url
                    - secret
                    x-kubernetes-validations:
                    - fieldPath: .publicKeys
                      message: 'set either publicKeys, to status.archivePublicKey of the archived group, or unverified: true'
                      rule: self.unverified != (has(self.publicKeys) && size(self.publicKeys) > 0)
                x-kubernetes-validations:
                - message: bootstrap must have either restore or standby
                  rule: has(self.restore) != has(self.standby)
                - message: restore and standby cannot be exchanged; to promote a standby, set standby.promote
                  reason: FieldValueForbidden
                  rule: has(self.standby) == has(oldSelf.standby)
              history:
                description: Database of past trades, orders and candles. Adding or removing it starts a rolling update.
                type: object
                properties:
                  databaseSecret:
                    description: Name of a Secret with a postgresql:// URL in the key uri, and for sslmode=verify-full the
                      server's CA in ca.crt. It must have the label orderbook.dev/mountable=true. By default the history is
                      a SQLite file on a volume.
                    type: string
                    maxLength: 253
                    x-kubernetes-validations:
                    - message: 'must be an object name: at most 253 lower-case letters, digits, ''-'' and ''.'''
                      rule: self.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')
                  size:
                    description: Size of the volume for SQLite. storage.storageClass and storage.retention also apply to it.
                      It cannot be reduced below status.historySize. A million orders take up to 1Gi.
                    default: 4Gi
                    anyOf:
                    - type: integer
                    - type: string
                    maxLength: 32
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: must be a quantity from 1Gi to 64Ti, such as 4Gi
                      rule: isQuantity(string(self)) && quantity(string(self)).compareTo(quantity('1Gi')) >= 0 && quantity(string(self)).compareTo(quantity('64Ti'))
                        <= 0
                  replicas:
                    description: Number of pods. More than one need PostgreSQL.
                    type: integer
                    format: int32
                    default: 1
                    maximum: 64
                    minimum: 1
                  retentionDays:
                    description: Number of days after which trades and finished orders are deleted; 0 keeps them. Transfers,
                      candles and the daily totals of each trader are never deleted.
                    type: integer
                    format: int32
                    default: 0
                    maximum: 36500
                    minimum: 0
                  skipArchives:
                    description: URLs of archives that are gone for good. The history records a gap instead of waiting for
                      them.
                    type: array
                    items:
                      type: string
                      maxLength: 512
                      x-kubernetes-validations:
                      - message: must be an s3://, gs:// or az:// URL without a final '/', such as s3://backups/eth
                        rule: self.matches('^(s3|gs|az):/(/[A-Za-z0-9_][-A-Za-z0-9._=]*)+$')
                    maxItems: 16
                    x-kubernetes-list-type: atomic
                  resources:
                    description: CPU and memory of each pod. To catch up from the archive, a pod needs as much memory as a
                      node.
                    type: object
                    default:
                      requests:
                        cpu: 100m
                    properties:
                      requests:
                        description: Amounts that the scheduler reserves for a pod.
                        type: object
                        default:
                          cpu: 100m
                        properties:
                          cpu:
                            description: CPU cores.
                            default: 100m
                            anyOf:
                            - type: integer
                            - type: string
                            maxLength: 32
                            x-kubernetes-int-or-string: true
                            x-kubernetes-validations:
                            - message: must be a quantity from 1m to 1024, such as 500m or 2
                              rule: isQuantity(string(self)) && quantity(string(self)).compareTo(quantity('1m')) >= 0 && quantity(string(self)).compareTo(quantity('1024'))
                                <= 0
                          memory:
                            description: Memory in bytes. By default the limit. Without a limit, 1Gi for a member and 256Mi
                              for an add-on.
                            anyOf:
                            - type: integer
                            - type: string
                            maxLength: 32
                            x-kubernetes-int-or-string: true
                            x-kubernetes-validations:
                            - message: must be a quantity from 64Mi to 16Ti, such as 2Gi
                              rule: isQuantity(string(self)) && quantity(string(self)).compareTo(quantity('64Mi')) >= 0 &&
                                quantity(string(self)).compareTo(quantity('16Ti')) <= 0
                      limits:
                        description: 'Largest amounts that a pod can use. By default unlimited. A member sizes its book for
                          the memory limit, or without one for the request: 2Gi have room for 470,000 open orders with client
                          order ids.'
                        type: object
                        properties:
                          cpu:
                            description: CPU cores.
                            anyOf:
                            - type: integer
                            - type: string
                            maxLength: 32
                            x-kubernetes-int-or-string: true
                            x-kubernetes-validations:
                            - message: must be a quantity from 1m to 1024, such as 500m or 2
                              rule: isQuantity(string(self)) && quantity(string(self)).compareTo(quantity('1m')) >= 0 && quantity(string(self)).compareTo(quantity('1024'))
                                <= 0
                          memory:
                            description: Memory in bytes.
                            anyOf:
                            - type: integer
                            - type: string
                            maxLength: 32
                            x-kubernetes-int-or-string: true
                            x-kubernetes-validations:
                            - message: must be a quantity from 64Mi to 16Ti, such as 2Gi
                              rule: isQuantity(string(self)) && quantity(string(self)).compareTo(quantity('64Mi')) >= 0 &&
                                quantity(string(self)).compareTo(quantity('16Ti')) <= 0
                    x-kubernetes-validations:
                    - fieldPath: .requests.cpu
                      message: requests.cpu must not exceed limits.cpu
                      rule: '!has(self.limits) || !has(self.limits.cpu) || !has(self.requests.cpu) || !(isQuantity(string(self.limits.cpu))
                        && isQuantity(string(self.requests.cpu))) || quantity(string(self.requests.cpu)).compareTo(quantity(string(self.limits.cpu)))
                        <= 0'
                    - fieldPath: .requests.memory
                      message: requests.memory must not exceed limits.memory
                      rule: '!has(self.limits) || !has(self.limits.memory) || !has(self.requests.memory) || !(isQuantity(string(self.limits.memory))
                        && isQuantity(string(self.requests.memory))) || quantity(string(self.requests.memory)).compareTo(quantity(string(self.limits.memory)))
                        <= 0'
                x-kubernetes-validations:
                - fieldPath: .replicas
                  message: replicas must be 1 with SQLite; for more, set databaseSecret
                  rule: self.replicas == 1 || has(self.databaseSecret)
              gateway:
                description: 'Gateway for programs that use the spot API of Binance. It requires history and accounts: spot.'
                type: object
                properties:
                  keysSecret:
                    description: Name of a Secret with the credentials in keys.jsonl and the label orderbook.dev/mountable=true.
                      The command kubectl orderbook api-keys add creates it; until then, the gateway runs without keys. Changes
                      of its content need no restart.
                    type: string
                    maxLength: 253
                    x-kubernetes-validations:
                    - message: 'must be an object name: at most 253 lower-case letters, digits, ''-'' and ''.'''
                      rule: self.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')
                  tlsSecret:
                    description: 'Name of a Secret of type kubernetes.io/tls with the label orderbook.dev/mountable=true.
                      By default the group''s CA issues the certificate, or with tls.auto: false there is none.'
                    type: string
                    maxLength: 253
                    x-kubernetes-validations:
                    - message: 'must be an object name: at most 253 lower-case letters, digits, ''-'' and ''.'''
                      rule: self.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')
                  replicas:
                    description: Number of pods.
                    type: integer
                    format: int32
                    default: 2
                    maximum: 64
                    minimum: 1
                  service:
                    description: The Service of the gateway.
                    type: object
                    default:
                      type: ClusterIP
                    properties:
                      type:
                        description: Type of the Service. NodePort and LoadBalancer make the group reachable from outside
                          the cluster. A NodePort is open to all clients. A LoadBalancer keeps their addresses, and admits
                          those in clientsFrom.
                        type: string
                        enum:
                        - ClusterIP
                        - NodePort
                        - LoadBalancer
                        default: ClusterIP
                      nodePort:
                        description: Port on every cluster node. By default Kubernetes chooses one.
                        type: integer
                        format: int32
                        maximum: 65535
                        minimum: 1
                      annotations:
                        description: Annotations of the Service, for example for the load balancer of a cloud. The chart of
                          the operator must allow their keys.
                        type: object
                        additionalProperties:
                          type: string
                          maxLength: 4096
                        maxProperties: 32
                        x-kubernetes-validations:
                        - message: annotation keys must have at most 63 letters, digits, '-', '_' and '.', after an optional
                            DNS prefix and '/'
                          rule: self.all(k, size(k) <= 317 && k.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))
                        - message: 'annotations must not use reserved keys: orderbook.dev/*, kubectl.kubernetes.io/*'
                          rule: self.all(k, !k.startsWith('orderbook.dev/') && !k.startsWith('kubectl.kubernetes.io/'))
                    x-kubernetes-validations:
                    - fieldPath: .nodePort
                      message: nodePort requires type NodePort or LoadBalancer
                      rule: '!has(self.nodePort) || self.type != ''ClusterIP'''
                  clientsFrom:
                    description: Clients that the NetworkPolicy of the gateway admits. By default the pods of the group's
                      namespace. A LoadBalancer needs an ipBlock here. A NodePort is open to all clients, and takes no list.
                    type: array
                    default:
                    - podSelector: {}
                    items:
                      description: Pods or IP addresses that may connect.
                      type: object
                      properties:
                        namespaceSelector:
                          description: Selects pods by the labels of their namespace; {} selects all namespaces. By default
                            the group's namespace.
                          type: object
                          properties:
                            matchLabels:
                              description: Labels that an object must have, with these values.
                              type: object
                              additionalProperties:
                                type: string
                                maxLength: 63
                                x-kubernetes-validations:
                                - message: 'must be a label value: at most 63 letters, digits, ''-'', ''_'' and ''.'', with
                                    a letter or digit at both ends'
                                  rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                              maxProperties: 32
                              x-kubernetes-validations:
                              - message: label keys must have at most 63 letters, digits, '-', '_' and '.', after an optional
                                  DNS prefix and '/'
                                rule: self.all(k, size(k) <= 317 && k.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))
                            matchExpressions:
                              description: Additional conditions. An object must meet all of them.
                              type: array
                              items:
                                description: A condition on a label.
                                type: object
                                properties:
                                  key:
                                    description: Key of the label.
                                    type: string
                                    maxLength: 317
                                    x-kubernetes-validations:
                                    - message: 'must be a label key: at most 63 letters, digits, ''-'', ''_'' and ''.'', after
                                        an optional DNS prefix and ''/'''
                                      rule: self.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                                  operator:
                                    description: How the label is compared with the values.
                                    type: string
                                    enum:
                                    - In
                                    - NotIn
                                    - Exists
                                    - DoesNotExist
                                  values:
                                    description: Values for In and NotIn.
                                    type: array
                                    items:
                                      type: string
                                      maxLength: 63
                                      x-kubernetes-validations:
                                      - message: 'must be a label value: at most 63 letters, digits, ''-'', ''_'' and ''.'',
                                          with a letter or digit at both ends'
                                        rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                                    maxItems: 32
                                    x-kubernetes-list-type: atomic
                                required:
                                - key
                                - operator
                                x-kubernetes-validations:
                                - fieldPath: .values
                                  message: values is required with In and NotIn, and not allowed with Exists and DoesNotExist
                                  rule: (self.operator in ['In', 'NotIn']) == (has(self.values) && size(self.values) > 0)
                              maxItems: 8
                              x-kubernetes-list-type: atomic
                        podSelector:
                          description: Selects pods by their labels; {} selects all pods.
                          type: object
                          properties:
                            matchLabels:
                              description: Labels that an object must have, with these values.
                              type: object
                              additionalProperties:
                                type: string
                                maxLength: 63
                                x-kubernetes-validations:
                                - message: 'must be a label value: at most 63 letters, digits, ''-'', ''_'' and ''.'', with
                                    a letter or digit at both ends'
                                  rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                              maxProperties: 32
                              x-kubernetes-validations:
                              - message: label keys must have at most 63 letters, digits, '-', '_' and '.', after an optional
                                  DNS prefix and '/'
                                rule: self.all(k, size(k) <= 317 && k.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))
                            matchExpressions:
                              description: Additional conditions. An object must meet all of them.
                              type: array
                              items:
                                description: A condition on a label.
                                type: object
                                properties:
                                  key:
                                    description: Key of the label.
                                    type: string
                                    maxLength: 317
                                    x-kubernetes-validations:
                                    - message: 'must be a label key: at most 63 letters, digits, ''-'', ''_'' and ''.'', after
                                        an optional DNS prefix and ''/'''
                                      rule: self.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                                  operator:
                                    description: How the label is compared with the values.
                                    type: string
                                    enum:
                                    - In
                                    - NotIn
                                    - Exists
                                    - DoesNotExist
                                  values:
                                    description: Values for In and NotIn.
                                    type: array
                                    items:
                                      type: string
                                      maxLength: 63
                                      x-kubernetes-validations:
                                      - message: 'must be a label value: at most 63 letters, digits, ''-'', ''_'' and ''.'',
                                          with a letter or digit at both ends'
                                        rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                                    maxItems: 32
                                    x-kubernetes-list-type: atomic
                                required:
                                - key
                                - operator
                                x-kubernetes-validations:
                                - fieldPath: .values
                                  message: values is required with In and NotIn, and not allowed with Exists and DoesNotExist
                                  rule: (self.operator in ['In', 'NotIn']) == (has(self.values) && size(self.values) > 0)
                              maxItems: 8
                              x-kubernetes-list-type: atomic
                        ipBlock:
                          description: A range of IP addresses, for clients outside the cluster.
                          type: object
                          properties:
                            cidr:
                              description: The range, such as 10.0.0.0/8.
                              type: string
                              maxLength: 49
                              x-kubernetes-validations:
                              - message: must be a CIDR range, such as 10.0.0.0/8 or 2001:db8::/32
                                rule: isCIDR(self)
                            except:
                              description: Smaller ranges inside it that are excluded.
                              type: array
                              items:
                                type: string
                                maxLength: 49
                                x-kubernetes-validations:
                                - message: must be a CIDR range, such as 10.0.0.0/8 or 2001:db8::/32
                                  rule: isCIDR(self)
                              maxItems: 16
                              x-kubernetes-list-type: atomic
                          required:
                          - cidr
                          x-kubernetes-validations:
                          - fieldPath: .except
                            message: except may contain only ranges that are smaller than cidr and inside it
                            rule: '!has(self.except) || !isCIDR(self.cidr) || self.except.all(e, !isCIDR(e) || (cidr(self.cidr).containsIP(cidr(e).ip())
                              && cidr(e).prefixLength() > cidr(self.cidr).prefixLength()))'
                      x-kubernetes-validations:
                      - message: a peer must have either an ipBlock, or a namespaceSelector, a podSelector or both
                        rule: has(self.ipBlock) != (has(self.namespaceSelector) || has(self.podSelector))
                    maxItems: 16
                    x-kubernetes-list-type: atomic
                  resources:
                    description: CPU and memory of each pod.
                    type: object
                    default:
                      requests:
                        cpu: 100m
                    properties:
                      requests:
                        description: Amounts that the scheduler reserves for a pod.
                        type: object
                        default:
                          cpu: 100m
                        properties:
                          cpu:
                            description: CPU cores.
                            default: 100m
                            anyOf:
                            - type: integer
                            - type: string
                            maxLength: 32
                            x-kubernetes-int-or-string: true
                            x-kubernetes-validations:
                            - message: must be a quantity from 1m to 1024, such as 500m or 2
                              rule: isQuantity(string(self)) && quantity(string(self)).compareTo(quantity('1m')) >= 0 && quantity(string(self)).compareTo(quantity('1024'))
                                <= 0
                          memory:
                            description: Memory in bytes. By default the limit. Without a limit, 1Gi for a member and 256Mi
                              for an add-on.
                            anyOf:
                            - type: integer
                            - type: string
                            maxLength: 32
                            x-kubernetes-int-or-string: true
                            x-kubernetes-validations:
                            - message: must be a quantity from 64Mi to 16Ti, such as 2Gi
                              rule: isQuantity(string(self)) && quantity(string(self)).compareTo(quantity('64Mi')) >= 0 &&
                                quantity(string(self)).compareTo(quantity('16Ti')) <= 0
                      limits:
                        description: 'Largest amounts that a pod can use. By default unlimited. A member sizes its book for
                          the memory limit, or without one for the request: 2Gi have room for 470,000 open orders with client
                          order ids.'
                        type: object
                        properties:
                          cpu:
                            description: CPU cores.
                            anyOf:
                            - type: integer
                            - type: string
                            maxLength: 32
                            x-kubernetes-int-or-string: true
                            x-kubernetes-validations:
                            - message: must be a quantity from 1m to 1024, such as 500m or 2
                              rule: isQuantity(string(self)) && quantity(string(self)).compareTo(quantity('1m')) >= 0 && quantity(string(self)).compareTo(quantity('1024'))
                                <= 0
                          memory:
                            description: Memory in bytes.
                            anyOf:
                            - type: integer
                            - type: string
                            maxLength: 32
                            x-kubernetes-int-or-string: true
                            x-kubernetes-validations:
                            - message: must be a quantity from 64Mi to 16Ti, such as 2Gi
                              rule: isQuantity(string(self)) && quantity(string(self)).compareTo(quantity('64Mi')) >= 0 &&
                                quantity(string(self)).compareTo(quantity('16Ti')) <= 0
                    x-kubernetes-validations:
                    - fieldPath: .requests.cpu
                      message: requests.cpu must not exceed limits.cpu
                      rule: '!has(self.limits) || !has(self.limits.cpu) || !has(self.requests.cpu) || !(isQuantity(string(self.limits.cpu))
                        && isQuantity(string(self.requests.cpu))) || quantity(string(self.requests.cpu)).compareTo(quantity(string(self.limits.cpu)))
                        <= 0'
                    - fieldPath: .requests.memory
                      message: requests.memory must not exceed limits.memory
                      rule: '!has(self.limits) || !has(self.limits.memory) || !has(self.requests.memory) || !(isQuantity(string(self.limits.memory))
                        && isQuantity(string(self.requests.memory))) || quantity(string(self.requests.memory)).compareTo(quantity(string(self.limits.memory)))
                        <= 0'
                  requestWeight:
                    description: Request weight that a client may use in a minute, on each pod.
                    type: integer
                    format: int32
                    default: 6000
                    maximum: 1000000000
                    minimum: 1
                  orders:
                    description: Number of orders that a trader may place in ten seconds, on each pod.
                    type: integer
                    format: int32
                    default: 100
                    maximum: 1000000000
                    minimum: 1
                  proxies:
                    description: Address ranges of proxies in front of the gateway. Their header X-Forwarded-For names the
                      client.
                    type: array
                    items:
                      type: string
                      maxLength: 49
                      x-kubernetes-validations:
                      - message: must be a CIDR range, such as 10.0.0.0/8 or 2001:db8::/32
                        rule: isCIDR(self)
                    maxItems: 16
                    x-kubernetes-list-type: atomic
                required:
                - keysSecret
              fix:
                description: Gateway for FIX 4.4. If the group also has the other gateway, both must name the same keysSecret.
                type: object
                properties:
                  keysSecret:
                    description: Name of a Secret with the credentials in keys.jsonl and the label orderbook.dev/mountable=true.
                      The command kubectl orderbook api-keys add creates it; until then, the gateway runs without keys. Changes
                      of its content need no restart.
                    type: string
                    maxLength: 253
                    x-kubernetes-validations:
                    - message: 'must be an object name: at most 253 lower-case letters, digits, ''-'' and ''.'''
                      rule: self.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')
                  tlsSecret:
                    description: 'Name of a Secret of type kubernetes.io/tls with the label orderbook.dev/mountable=true.
                      By default the group''s CA issues the certificate, or with tls.auto: false there is none.'
                    type: string
                    maxLength: 253
                    x-kubernetes-validations:
                    - message: 'must be an object name: at most 253 lower-case letters, digits, ''-'' and ''.'''
                      rule: self.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')
                  replicas:
                    description: Number of pods.
                    type: integer
                    format: int32
                    default: 2
                    maximum: 64
                    minimum: 1
                  service:
                    description: The Service of the gateway.
                    type: object
                    default:
                      type: ClusterIP
                    properties:
                      type:
                        description: Type of the Service. NodePort and LoadBalancer make the group reachable from outside
                          the cluster. A NodePort is open to all clients. A LoadBalancer keeps their addresses, and admits
                          those in clientsFrom.
                        type: string
                        enum:
                        - ClusterIP
                        - NodePort
                        - LoadBalancer
                        default: ClusterIP
                      nodePort:
                        description: Port on every cluster node. By default Kubernetes chooses one.
                        type: integer
                        format: int32
                        maximum: 65535
                        minimum: 1
                      annotations:
                        description: Annotations of the Service, for example for the load balancer of a cloud. The chart of
                          the operator must allow their keys.
                        type: object
                        additionalProperties:
                          type: string
                          maxLength: 4096
                        maxProperties: 32
                        x-kubernetes-validations:
                        - message: annotation keys must have at most 63 letters, digits, '-', '_' and '.', after an optional
                            DNS prefix and '/'
                          rule: self.all(k, size(k) <= 317 && k.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))
                        - message: 'annotations must not use reserved keys: orderbook.dev/*, kubectl.kubernetes.io/*'
                          rule: self.all(k, !k.startsWith('orderbook.dev/') && !k.startsWith('kubectl.kubernetes.io/'))
                    x-kubernetes-validations:
                    - fieldPath: .nodePort
                      message: nodePort requires type NodePort or LoadBalancer
                      rule: '!has(self.nodePort) || self.type != ''ClusterIP'''
                  clientsFrom:
                    description: Clients that the NetworkPolicy of the gateway admits. By default the pods of the group's
                      namespace. A LoadBalancer needs an ipBlock here. A NodePort is open to all clients, and takes no list.
                    type: array
                    default:
                    - podSelector: {}
                    items:
                      description: Pods or IP addresses that may connect.
                      type: object
                      properties:
                        namespaceSelector:
                          description: Selects pods by the labels of their namespace; {} selects all namespaces. By default
                            the group's namespace.
                          type: object
                          properties:
                            matchLabels:
                              description: Labels that an object must have, with these values.
                              type: object
                              additionalProperties:
                                type: string
                                maxLength: 63
                                x-kubernetes-validations:
                                - message: 'must be a label value: at most 63 letters, digits, ''-'', ''_'' and ''.'', with
                                    a letter or digit at both ends'
                                  rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                              maxProperties: 32
                              x-kubernetes-validations:
                              - message: label keys must have at most 63 letters, digits, '-', '_' and '.', after an optional
                                  DNS prefix and '/'
                                rule: self.all(k, size(k) <= 317 && k.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))
                            matchExpressions:
                              description: Additional conditions. An object must meet all of them.
                              type: array
                              items:
                                description: A condition on a label.
                                type: object
                                properties:
                                  key:
                                    description: Key of the label.
                                    type: string
                                    maxLength: 317
                                    x-kubernetes-validations:
                                    - message: 'must be a label key: at most 63 letters, digits, ''-'', ''_'' and ''.'', after
                                        an optional DNS prefix and ''/'''
                                      rule: self.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                                  operator:
                                    description: How the label is compared with the values.
                                    type: string
                                    enum:
                                    - In
                                    - NotIn
                                    - Exists
                                    - DoesNotExist
                                  values:
                                    description: Values for In and NotIn.
                                    type: array
                                    items:
                                      type: string
                                      maxLength: 63
                                      x-kubernetes-validations:
                                      - message: 'must be a label value: at most 63 letters, digits, ''-'', ''_'' and ''.'',
                                          with a letter or digit at both ends'
                                        rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                                    maxItems: 32
                                    x-kubernetes-list-type: atomic
                                required:
                                - key
                                - operator
                                x-kubernetes-validations:
                                - fieldPath: .values
                                  message: values is required with In and NotIn, and not allowed with Exists and DoesNotExist
                                  rule: (self.operator in ['In', 'NotIn']) == (has(self.values) && size(self.values) > 0)
                              maxItems: 8
                              x-kubernetes-list-type: atomic
                        podSelector:
                          description: Selects pods by their labels; {} selects all pods.
                          type: object
                          properties:
                            matchLabels:
                              description: Labels that an object must have, with these values.
                              type: object
                              additionalProperties:
                                type: string
                                maxLength: 63
                                x-kubernetes-validations:
                                - message: 'must be a label value: at most 63 letters, digits, ''-'', ''_'' and ''.'', with
                                    a letter or digit at both ends'
                                  rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                              maxProperties: 32
                              x-kubernetes-validations:
                              - message: label keys must have at most 63 letters, digits, '-', '_' and '.', after an optional
                                  DNS prefix and '/'
                                rule: self.all(k, size(k) <= 317 && k.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))
                            matchExpressions:
                              description: Additional conditions. An object must meet all of them.
                              type: array
                              items:
                                description: A condition on a label.
                                type: object
                                properties:
                                  key:
                                    description: Key of the label.
                                    type: string
                                    maxLength: 317
                                    x-kubernetes-validations:
                                    - message: 'must be a label key: at most 63 letters, digits, ''-'', ''_'' and ''.'', after
                                        an optional DNS prefix and ''/'''
                                      rule: self.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                                  operator:
                                    description: How the label is compared with the values.
                                    type: string
                                    enum:
                                    - In
                                    - NotIn
                                    - Exists
                                    - DoesNotExist
                                  values:
                                    description: Values for In and NotIn.
                                    type: array
                                    items:
                                      type: string
                                      maxLength: 63
                                      x-kubernetes-validations:
                                      - message: 'must be a label value: at most 63 letters, digits, ''-'', ''_'' and ''.'',
                                          with a letter or digit at both ends'
                                        rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                                    maxItems: 32
                                    x-kubernetes-list-type: atomic
                                required:
                                - key
                                - operator
                                x-kubernetes-validations:
                                - fieldPath: .values
                                  message: values is required with In and NotIn, and not allowed with Exists and DoesNotExist
                                  rule: (self.operator in ['In', 'NotIn']) == (has(self.values) && size(self.values) > 0)
                              maxItems: 8
                              x-kubernetes-list-type: atomic
                        ipBlock:
                          description: A range of IP addresses, for clients outside the cluster.
                          type: object
                          properties:
                            cidr:
                              description: The range, such as 10.0.0.0/8.
                              type: string
                              maxLength: 49
                              x-kubernetes-validations:
                              - message: must be a CIDR range, such as 10.0.0.0/8 or 2001:db8::/32
                                rule: isCIDR(self)
                            except:
                              description: Smaller ranges inside it that are excluded.
                              type: array
                              items:
                                type: string
                                maxLength: 49
                                x-kubernetes-validations:
                                - message: must be a CIDR range, such as 10.0.0.0/8 or 2001:db8::/32
                                  rule: isCIDR(self)
                              maxItems: 16
                              x-kubernetes-list-type: atomic
                          required:
                          - cidr
                          x-kubernetes-validations:
                          - fieldPath: .except
                            message: except may contain only ranges that are smaller than cidr and inside it
                            rule: '!has(self.except) || !isCIDR(self.cidr) || self.except.all(e, !isCIDR(e) || (cidr(self.cidr).containsIP(cidr(e).ip())
                              && cidr(e).prefixLength() > cidr(self.cidr).prefixLength()))'
                      x-kubernetes-validations:
                      - message: a peer must have either an ipBlock, or a namespaceSelector, a podSelector or both
                        rule: has(self.ipBlock) != (has(self.namespaceSelector) || has(self.podSelector))
                    maxItems: 16
                    x-kubernetes-list-type: atomic
                  resources:
                    description: CPU and memory of each pod.
                    type: object
                    default:
                      requests:
                        cpu: 100m
                    properties:
                      requests:
                        description: Amounts that the scheduler reserves for a pod.
                        type: object
                        default:
                          cpu: 100m
                        properties:
                          cpu:
                            description: CPU cores.
                            default: 100m
                            anyOf:
                            - type: integer
                            - type: string
                            maxLength: 32
                            x-kubernetes-int-or-string: true
                            x-kubernetes-validations:
                            - message: must be a quantity from 1m to 1024, such as 500m or 2
                              rule: isQuantity(string(self)) && quantity(string(self)).compareTo(quantity('1m')) >= 0 && quantity(string(self)).compareTo(quantity('1024'))
                                <= 0
                          memory:
                            description: Memory in bytes. By default the limit. Without a limit, 1Gi for a member and 256Mi
                              for an add-on.
                            anyOf:
                            - type: integer
                            - type: string
                            maxLength: 32
                            x-kubernetes-int-or-string: true
                            x-kubernetes-validations:
                            - message: must be a quantity from 64Mi to 16Ti, such as 2Gi
                              rule: isQuantity(string(self)) && quantity(string(self)).compareTo(quantity('64Mi')) >= 0 &&
                                quantity(string(self)).compareTo(quantity('16Ti')) <= 0
                      limits:
                        description: 'Largest amounts that a pod can use. By default unlimited. A member sizes its book for
                          the memory limit, or without one for the request: 2Gi have room for 470,000 open orders with client
                          order ids.'
                        type: object
                        properties:
                          cpu:
                            description: CPU cores.
                            anyOf:
                            - type: integer
                            - type: string
                            maxLength: 32
                            x-kubernetes-int-or-string: true
                            x-kubernetes-validations:
                            - message: must be a quantity from 1m to 1024, such as 500m or 2
                              rule: isQuantity(string(self)) && quantity(string(self)).compareTo(quantity('1m')) >= 0 && quantity(string(self)).compareTo(quantity('1024'))
                                <= 0
                          memory:
                            description: Memory in bytes.
                            anyOf:
                            - type: integer
                            - type: string
                            maxLength: 32
                            x-kubernetes-int-or-string: true
                            x-kubernetes-validations:
                            - message: must be a quantity from 64Mi to 16Ti, such as 2Gi
                              rule: isQuantity(string(self)) && quantity(string(self)).compareTo(quantity('64Mi')) >= 0 &&
                                quantity(string(self)).compareTo(quantity('16Ti')) <= 0
                    x-kubernetes-validations:
                    - fieldPath: .requests.cpu
                      message: requests.cpu must not exceed limits.cpu
                      rule: '!has(self.limits) || !has(self.limits.cpu) || !has(self.requests.cpu) || !(isQuantity(string(self.limits.cpu))
                        && isQuantity(string(self.requests.cpu))) || quantity(string(self.requests.cpu)).compareTo(quantity(string(self.limits.cpu)))
                        <= 0'
                    - fieldPath: .requests.memory
                      message: requests.memory must not exceed limits.memory
                      rule: '!has(self.limits) || !has(self.limits.memory) || !has(self.requests.memory) || !(isQuantity(string(self.limits.memory))
                        && isQuantity(string(self.requests.memory))) || quantity(string(self.requests.memory)).compareTo(quantity(string(self.limits.memory)))
                        <= 0'
                  compId:
                    description: CompID of the gateway, which clients send as TargetCompID.
                    type: string
                    default: ORDERBOOK
                    maxLength: 36
                    x-kubernetes-validations:
                    - message: must have only letters, digits, '-', '_' and '.'
                      rule: self.matches('^[-a-zA-Z0-9._]+$')
                required:
                - keysSecret
              raft:
                description: Timing and snapshots of the Raft consensus.
                type: object
                default:
                  heartbeat: 100ms
                  electionTimeout: 500ms
                  snapshotEvery: 50000
                properties:
                  heartbeat:
                    description: Interval between two heartbeats of the leader.
                    type: string
                    default: 100ms
                    maxLength: 16
                    x-kubernetes-validations:
                    - message: must be a duration from 10ms to 10s, such as 100ms, 2s or 1m30s
                      rule: self.matches('^([0-9]{1,6}(ms|s|m|h)){1,4}$') && duration(self) >= duration('10ms') && duration(self)
                        <= duration('10s')
                  electionTimeout:
                    description: Time without a heartbeat after which a follower starts an election; each follower waits a
                      random time between this value and twice this value. Shorter values speed up failover, longer ones tolerate
                      slow disks and networks.
                    type: string
                    default: 500ms
                    maxLength: 16
                    x-kubernetes-validations:
                    - message: must be a duration from 100ms to 1m, such as 100ms, 2s or 1m30s
                      rule: self.matches('^([0-9]{1,6}(ms|s|m|h)){1,4}$') && duration(self) >= duration('100ms') && duration(self)
                        <= duration('1m')
                  snapshotEvery:
                    description: Number of log entries after which each member writes a snapshot and removes older entries
                      from its log.
                    type: integer
                    format: int32
                    default: 50000
                    maximum: 10000000
                    minimum: 10
                x-kubernetes-validations:
                - fieldPath: .electionTimeout
                  message: electionTimeout must be at least 5 times heartbeat, so that one late heartbeat causes no election
                  rule: '!(self.electionTimeout.matches(''^([0-9]{1,6}(ms|s|m|h)){1,4}$'') && self.heartbeat.matches(''^([0-9]{1,6}(ms|s|m|h)){1,4}$''))
                    || duration(self.electionTimeout) >= duration(self.heartbeat) + duration(self.heartbeat) + duration(self.heartbeat)
                    + duration(self.heartbeat) + duration(self.heartbeat)'
              streams:
                description: Streams of fills, events and book changes.
                type: object
                default:
                  retention:
                    entries: 200000
                properties:
                  retention:
                    description: How many past events each node keeps.
                    type: object
                    default:
                      entries: 200000
                    properties:
                      entries:
                        description: Number of log entries for which events are kept.
                        type: integer
                        format: int32
                        default: 200000
                        maximum: 10000000
                        minimum: 1000
                      memory:
                        description: Memory for these events. By default an eighth of a member's memory, at most 256Mi.
                        anyOf:
                        - type: integer
                        - type: string
                        maxLength: 32
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be a quantity from 16Mi to 64Gi, such as 256Mi
                          rule: isQuantity(string(self)) && quantity(string(self)).compareTo(quantity('16Mi')) >= 0 && quantity(string(self)).compareTo(quantity('64Gi'))
                            <= 0
              auth:
                description: Authentication of clients.
                type: object
                default:
                  mode: tokens
                  anonymous: none
                properties:
                  mode:
                    description: With tokens, every client needs an access token. With none, every client is an administrator.
                    type: string
                    enum:
                    - tokens
                    - none
                    default: tokens
                  anonymous:
                    description: 'Role of clients without a token: none, or observer, which can read market data.'
                    type: string
                    enum:
                    - none
                    - observer
                    default: none
                  hostNames:
                    description: Additional host names under which clients without a token reach the group, such as that of
                      an Ingress. IP addresses and the names of the group's Services are always accepted.
                    type: array
                    items:
                      type: string
                      maxLength: 253
                      x-kubernetes-validations:
                      - message: 'must be a host name without a port: at most 253 lower-case letters, digits, ''-'' and ''.'''
                        rule: self.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')
                    maxItems: 16
                    x-kubernetes-list-type: atomic
                x-kubernetes-validations:
                - fieldPath: .anonymous
                  message: anonymous must be none with mode none, where every client is an administrator
                  rule: self.mode == 'tokens' || self.anonymous == 'none'
              tls:
                description: Encryption between members, and between clients and members.
                type: object
                default:
                  auto: true
                properties:
                  auto:
                    description: 'Whether the operator issues and renews certificates: mutual TLS between members, and TLS
                      for clients. Without it all connections are unencrypted; use this only on a network that is encrypted
                      itself.'
                    type: boolean
                    default: true
                  secret:
                    description: Name of a Secret of type kubernetes.io/tls with your own certificate for the client port.
                      It must be in the namespace of the group and have the label orderbook.dev/mountable=true. The add-ons
                      verify it with its ca.crt, for the first of auth.hostNames or else for the full name of the Service.
                    type: string
                    maxLength: 253
                    x-kubernetes-validations:
                    - message: 'must be an object name: at most 253 lower-case letters, digits, ''-'' and ''.'''
                      rule: self.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')
                x-kubernetes-validations:
                - fieldPath: .secret
                  message: 'secret requires auto: true; without it no port uses TLS'
                  rule: self.auto || !has(self.secret)
                - fieldPath: .auto
                  message: auto is immutable, because members with and without TLS cannot connect; create another group instead
                  reason: FieldValueForbidden
                  rule: self.auto == oldSelf.auto
              resources:
                description: CPU and memory of each pod.
                type: object
                default:
                  requests:
                    cpu: 100m
                properties:
                  requests:
                    description: Amounts that the scheduler reserves for a pod.
                    type: object
                    default:
                      cpu: 100m
                    properties:
                      cpu:
                        description: CPU cores.
                        default: 100m
                        anyOf:
                        - type: integer
                        - type: string
                        maxLength: 32
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be a quantity from 1m to 1024, such as 500m or 2
                          rule: isQuantity(string(self)) && quantity(string(self)).compareTo(quantity('1m')) >= 0 && quantity(string(self)).compareTo(quantity('1024'))
                            <= 0
                      memory:
                        description: Memory in bytes. By default the limit. Without a limit, 1Gi for a member and 256Mi for
                          an add-on.
                        anyOf:
                        - type: integer
                        - type: string
                        maxLength: 32
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be a quantity from 64Mi to 16Ti, such as 2Gi
                          rule: isQuantity(string(self)) && quantity(string(self)).compareTo(quantity('64Mi')) >= 0 && quantity(string(self)).compareTo(quantity('16Ti'))
                            <= 0
                  limits:
                    description: 'Largest amounts that a pod can use. By default unlimited. A member sizes its book for the
                      memory limit, or without one for the request: 2Gi have room for 470,000 open orders with client order
                      ids.'
                    type: object
                    properties:
                      cpu:
                        description: CPU cores.
                        anyOf:
                        - type: integer
                        - type: string
                        maxLength: 32
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be a quantity from 1m to 1024, such as 500m or 2
                          rule: isQuantity(string(self)) && quantity(string(self)).compareTo(quantity('1m')) >= 0 && quantity(string(self)).compareTo(quantity('1024'))
                            <= 0
                      memory:
                        description: Memory in bytes.
                        anyOf:
                        - type: integer
                        - type: string
                        maxLength: 32
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be a quantity from 64Mi to 16Ti, such as 2Gi
                          rule: isQuantity(string(self)) && quantity(string(self)).compareTo(quantity('64Mi')) >= 0 && quantity(string(self)).compareTo(quantity('16Ti'))
                            <= 0
                x-kubernetes-validations:
                - fieldPath: .requests.cpu
                  message: requests.cpu must not exceed limits.cpu
                  rule: '!has(self.limits) || !has(self.limits.cpu) || !has(self.requests.cpu) || !(isQuantity(string(self.limits.cpu))
                    && isQuantity(string(self.requests.cpu))) || quantity(string(self.requests.cpu)).compareTo(quantity(string(self.limits.cpu)))
                    <= 0'
                - fieldPath: .requests.memory
                  message: requests.memory must not exceed limits.memory
                  rule: '!has(self.limits) || !has(self.limits.memory) || !has(self.requests.memory) || !(isQuantity(string(self.limits.memory))
                    && isQuantity(string(self.requests.memory))) || quantity(string(self.requests.memory)).compareTo(quantity(string(self.limits.memory)))
                    <= 0'
              scheduling:
                description: Placement of the pods.
                type: object
                default:
                  topologySpreadConstraints:
                  - maxSkew: 1
                    topologyKey: topology.kubernetes.io/zone
                    whenUnsatisfiable: ScheduleAnyway
                  - maxSkew: 1
                    topologyKey: kubernetes.io/hostname
                    whenUnsatisfiable: ScheduleAnyway
                properties:
                  nodeSelector:
                    description: Labels that a node must have, with these values.
                    type: object
                    additionalProperties:
                      type: string
                      maxLength: 63
                      x-kubernetes-validations:
                      - message: 'must be a label value: at most 63 letters, digits, ''-'', ''_'' and ''.'', with a letter
                          or digit at both ends'
                        rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                    maxProperties: 32
                    x-kubernetes-map-type: atomic
                    x-kubernetes-validations:
                    - message: label keys must have at most 63 letters, digits, '-', '_' and '.', after an optional DNS prefix
                        and '/'
                      rule: self.all(k, size(k) <= 317 && k.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))
                  tolerations:
                    description: Taints that the pods tolerate. The chart of the operator must allow their keys.
                    type: array
                    items:
                      description: Allows the pods to run on nodes with a matching taint.
                      type: object
                      properties:
                        key:
                          description: Key of the taint. An empty key with operator Exists matches all taints.
                          type: string
                          maxLength: 317
                        operator:
                          description: Exists compares only the key, Equal also the value.
                          type: string
                          enum:
                          - Exists
                          - Equal
                          default: Equal
                        value:
                          description: Value of the taint, with operator Equal.
                          type: string
                          maxLength: 63
                          x-kubernetes-validations:
                          - message: 'must be a label value: at most 63 letters, digits, ''-'', ''_'' and ''.'', with a letter
                              or digit at both ends'
                            rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                        effect:
                          description: Effect of the taint. By default all effects.
                          type: string
                          enum:
                          - NoSchedule
                          - PreferNoSchedule
                          - NoExecute
                        tolerationSeconds:
                          description: Seconds for which a NoExecute taint is tolerated. By default without limit.
                          type: integer
                          format: int32
                          maximum: 31536000
                          minimum: 0
                      x-kubernetes-validations:
                      - fieldPath: .value
                        message: value must be empty with operator Exists, which compares only the key
                        rule: self.operator == 'Equal' || !has(self.value) || self.value == ''
                      - fieldPath: .key
                        message: key is required with operator Equal; operator Exists without a key tolerates every taint
                        rule: self.operator == 'Exists' || (has(self.key) && self.key != '')
                      - fieldPath: .tolerationSeconds
                        message: tolerationSeconds requires effect NoExecute
                        rule: '!has(self.tolerationSeconds) || (has(self.effect) && self.effect == ''NoExecute'')'
                    maxItems: 16
                    x-kubernetes-list-type: atomic
                  affinity:
                    description: Placement rules for nodes and other pods.
                    type: object
                    properties:
                      nodeAffinity:
                        description: Required and preferred nodes for the pods.
                        type: object
                        properties:
                          requiredDuringSchedulingIgnoredDuringExecution:
                            description: The pods run only on these nodes.
                            type: object
                            properties:
                              nodeSelectorTerms:
                                description: The terms. A node must meet at least one.
                                type: array
                                items:
                                  description: Conditions on a node. The node must meet all of them.
                                  type: object
                                  properties:
                                    matchExpressions:
                                      description: Conditions on the labels of the node.
                                      type: array
                                      items:
                                        description: A condition on a label of a node.
                                        type: object
                                        properties:
                                          key:
                                            description: Key of the label.
                                            type: string
                                            maxLength: 317
                                            x-kubernetes-validations:
                                            - message: 'must be a label key: at most 63 letters, digits, ''-'', ''_'' and
                                                ''.'', after an optional DNS prefix and ''/'''
                                              rule: self.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                                          operator:
                                            description: How the label is compared with the values. Gt and Lt compare integers.
                                            type: string
                                            enum:
                                            - In
                                            - NotIn
                                            - Exists
                                            - DoesNotExist
                                            - Gt
                                            - Lt
                                          values:
                                            description: Values for In and NotIn, or one integer for Gt and Lt.
                                            type: array
                                            items:
                                              type: string
                                              maxLength: 63
                                              x-kubernetes-validations:
                                              - message: 'must be a label value: at most 63 letters, digits, ''-'', ''_''
                                                  and ''.'', with a letter or digit at both ends'
                                                rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                                            maxItems: 32
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        x-kubernetes-validations:
                                        - fieldPath: .values
                                          message: values is required with In and NotIn, must be one integer with Gt and Lt,
                                            and is not allowed otherwise
                                          rule: 'self.operator in [''Exists'', ''DoesNotExist''] ? !has(self.values) || size(self.values)
                                            == 0 : has(self.values) && (self.operator in [''In'', ''NotIn''] ? size(self.values)
                                            > 0 : size(self.values) == 1 && self.values.all(v, v.matches(''^-?[0-9]{1,18}$'')))'
                                      maxItems: 8
                                      minItems: 1
                                      x-kubernetes-list-type: atomic
                                  required:
                                  - matchExpressions
                                maxItems: 8
                                minItems: 1
                                x-kubernetes-list-type: atomic
                            required:
                            - nodeSelectorTerms
                          preferredDuringSchedulingIgnoredDuringExecution:
                            description: The pods run on these nodes if possible.
                            type: array
                            items:
                              description: A preference for certain nodes.
                              type: object
                              properties:
                                weight:
                                  description: Weight of the preference, from 1 to 100.
                                  type: integer
                                  format: int32
                                  maximum: 100
                                  minimum: 1
                                preference:
                                  description: The preferred nodes.
                                  type: object
                                  properties:
                                    matchExpressions:
                                      description: Conditions on the labels of the node.
                                      type: array
                                      items:
                                        description: A condition on a label of a node.
                                        type: object
                                        properties:
                                          key:
                                            description: Key of the label.
                                            type: string
                                            maxLength: 317
                                            x-kubernetes-validations:
                                            - message: 'must be a label key: at most 63 letters, digits, ''-'', ''_'' and
                                                ''.'', after an optional DNS prefix and ''/'''
                                              rule: self.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                                          operator:
                                            description: How the label is compared with the values. Gt and Lt compare integers.
                                            type: string
                                            enum:
                                            - In
                                            - NotIn
                                            - Exists
                                            - DoesNotExist
                                            - Gt
                                            - Lt
                                          values:
                                            description: Values for In and NotIn, or one integer for Gt and Lt.
                                            type: array
                                            items:
                                              type: string
                                              maxLength: 63
                                              x-kubernetes-validations:
                                              - message: 'must be a label value: at most 63 letters, digits, ''-'', ''_''
                                                  and ''.'', with a letter or digit at both ends'
                                                rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                                            maxItems: 32
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        x-kubernetes-validations:
                                        - fieldPath: .values
                                          message: values is required with In and NotIn, must be one integer with Gt and Lt,
                                            and is not allowed otherwise
                                          rule: 'self.operator in [''Exists'', ''DoesNotExist''] ? !has(self.values) || size(self.values)
                                            == 0 : has(self.values) && (self.operator in [''In'', ''NotIn''] ? size(self.values)
                                            > 0 : size(self.values) == 1 && self.values.all(v, v.matches(''^-?[0-9]{1,18}$'')))'
                                      maxItems: 8
                                      minItems: 1
                                      x-kubernetes-list-type: atomic
                                  required:
                                  - matchExpressions
                              required:
                              - weight
                              - preference
                            maxItems: 8
                            x-kubernetes-list-type: atomic
                      podAffinity:
                        description: Other pods with which the pods must or should share a domain.
                        type: object
                        properties:
                          requiredDuringSchedulingIgnoredDuringExecution:
                            description: Terms that a pod must meet to be scheduled.
                            type: array
                            items:
                              description: A group of other pods, and the topology domain in which they are considered.
                              type: object
                              properties:
                                topologyKey:
                                  description: Node label that defines the domains, such as kubernetes.io/hostname.
                                  type: string
                                  maxLength: 317
                                  x-kubernetes-validations:
                                  - message: 'must be a label key: at most 63 letters, digits, ''-'', ''_'' and ''.'', after
                                      an optional DNS prefix and ''/'''
                                    rule: self.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                                labelSelector:
                                  description: Selects the other pods by their labels.
                                  type: object
                                  properties:
                                    matchLabels:
                                      description: Labels that an object must have, with these values.
                                      type: object
                                      additionalProperties:
                                        type: string
                                        maxLength: 63
                                        x-kubernetes-validations:
                                        - message: 'must be a label value: at most 63 letters, digits, ''-'', ''_'' and ''.'',
                                            with a letter or digit at both ends'
                                          rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                                      maxProperties: 32
                                      x-kubernetes-validations:
                                      - message: label keys must have at most 63 letters, digits, '-', '_' and '.', after
                                          an optional DNS prefix and '/'
                                        rule: self.all(k, size(k) <= 317 && k.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))
                                    matchExpressions:
                                      description: Additional conditions. An object must meet all of them.
                                      type: array
                                      items:
                                        description: A condition on a label.
                                        type: object
                                        properties:
                                          key:
                                            description: Key of the label.
                                            type: string
                                            maxLength: 317
                                            x-kubernetes-validations:
                                            - message: 'must be a label key: at most 63 letters, digits, ''-'', ''_'' and
                                                ''.'', after an optional DNS prefix and ''/'''
                                              rule: self.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                                          operator:
                                            description: How the label is compared with the values.
                                            type: string
                                            enum:
                                            - In
                                            - NotIn
                                            - Exists
                                            - DoesNotExist
                                          values:
                                            description: Values for In and NotIn.
                                            type: array
                                            items:
                                              type: string
                                              maxLength: 63
                                              x-kubernetes-validations:
                                              - message: 'must be a label value: at most 63 letters, digits, ''-'', ''_''
                                                  and ''.'', with a letter or digit at both ends'
                                                rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                                            maxItems: 32
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        x-kubernetes-validations:
                                        - fieldPath: .values
                                          message: values is required with In and NotIn, and not allowed with Exists and DoesNotExist
                                          rule: (self.operator in ['In', 'NotIn']) == (has(self.values) && size(self.values)
                                            > 0)
                                      maxItems: 8
                                      x-kubernetes-list-type: atomic
                                namespaceSelector:
                                  description: Selects the namespaces of the other pods by their labels. By default the group's
                                    namespace.
                                  type: object
                                  properties:
                                    matchLabels:
                                      description: Labels that an object must have, with these values.
                                      type: object
                                      additionalProperties:
                                        type: string
                                        maxLength: 63
                                        x-kubernetes-validations:
                                        - message: 'must be a label value: at most 63 letters, digits, ''-'', ''_'' and ''.'',
                                            with a letter or digit at both ends'
                                          rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                                      maxProperties: 32
                                      x-kubernetes-validations:
                                      - message: label keys must have at most 63 letters, digits, '-', '_' and '.', after
                                          an optional DNS prefix and '/'
                                        rule: self.all(k, size(k) <= 317 && k.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))
                                    matchExpressions:
                                      description: Additional conditions. An object must meet all of them.
                                      type: array
                                      items:
                                        description: A condition on a label.
                                        type: object
                                        properties:
                                          key:
                                            description: Key of the label.
                                            type: string
                                            maxLength: 317
                                            x-kubernetes-validations:
                                            - message: 'must be a label key: at most 63 letters, digits, ''-'', ''_'' and
                                                ''.'', after an optional DNS prefix and ''/'''
                                              rule: self.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                                          operator:
                                            description: How the label is compared with the values.
                                            type: string
                                            enum:
                                            - In
                                            - NotIn
                                            - Exists
                                            - DoesNotExist
                                          values:
                                            description: Values for In and NotIn.
                                            type: array
                                            items:
                                              type: string
                                              maxLength: 63
                                              x-kubernetes-validations:
                                              - message: 'must be a label value: at most 63 letters, digits, ''-'', ''_''
                                                  and ''.'', with a letter or digit at both ends'
                                                rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                                            maxItems: 32
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        x-kubernetes-validations:
                                        - fieldPath: .values
                                          message: values is required with In and NotIn, and not allowed with Exists and DoesNotExist
                                          rule: (self.operator in ['In', 'NotIn']) == (has(self.values) && size(self.values)
                                            > 0)
                                      maxItems: 8
                                      x-kubernetes-list-type: atomic
                                namespaces:
                                  description: Names of the namespaces of the other pods.
                                  type: array
                                  items:
                                    type: string
                                    maxLength: 253
                                    x-kubernetes-validations:
                                    - message: 'must be an object name: at most 253 lower-case letters, digits, ''-'' and
                                        ''.'''
                                      rule: self.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')
                                  maxItems: 8
                                  x-kubernetes-list-type: atomic
                              required:
                              - topologyKey
                            maxItems: 8
                            x-kubernetes-list-type: atomic
                          preferredDuringSchedulingIgnoredDuringExecution:
                            description: Terms that are met if possible.
                            type: array
                            items:
                              description: A preference about other pods.
                              type: object
                              properties:
                                weight:
                                  description: Weight of the preference, from 1 to 100.
                                  type: integer
                                  format: int32
                                  maximum: 100
                                  minimum: 1
                                podAffinityTerm:
                                  description: The other pods, and the domain.
                                  type: object
                                  properties:
                                    topologyKey:
                                      description: Node label that defines the domains, such as kubernetes.io/hostname.
                                      type: string
                                      maxLength: 317
                                      x-kubernetes-validations:
                                      - message: 'must be a label key: at most 63 letters, digits, ''-'', ''_'' and ''.'',
                                          after an optional DNS prefix and ''/'''
                                        rule: self.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                                    labelSelector:
                                      description: Selects the other pods by their labels.
                                      type: object
                                      properties:
                                        matchLabels:
                                          description: Labels that an object must have, with these values.
                                          type: object
                                          additionalProperties:
                                            type: string
                                            maxLength: 63
                                            x-kubernetes-validations:
                                            - message: 'must be a label value: at most 63 letters, digits, ''-'', ''_'' and
                                                ''.'', with a letter or digit at both ends'
                                              rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                                          maxProperties: 32
                                          x-kubernetes-validations:
                                          - message: label keys must have at most 63 letters, digits, '-', '_' and '.', after
                                              an optional DNS prefix and '/'
                                            rule: self.all(k, size(k) <= 317 && k.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))
                                        matchExpressions:
                                          description: Additional conditions. An object must meet all of them.
                                          type: array
                                          items:
                                            description: A condition on a label.
                                            type: object
                                            properties:
                                              key:
                                                description: Key of the label.
                                                type: string
                                                maxLength: 317
                                                x-kubernetes-validations:
                                                - message: 'must be a label key: at most 63 letters, digits, ''-'', ''_''
                                                    and ''.'', after an optional DNS prefix and ''/'''
                                                  rule: self.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                                              operator:
                                                description: How the label is compared with the values.
                                                type: string
                                                enum:
                                                - In
                                                - NotIn
                                                - Exists
                                                - DoesNotExist
                                              values:
                                                description: Values for In and NotIn.
                                                type: array
                                                items:
                                                  type: string
                                                  maxLength: 63
                                                  x-kubernetes-validations:
                                                  - message: 'must be a label value: at most 63 letters, digits, ''-'', ''_''
                                                      and ''.'', with a letter or digit at both ends'
                                                    rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                                                maxItems: 32
                                                x-kubernetes-list-type: atomic
                                            required:
                                            - key
                                            - operator
                                            x-kubernetes-validations:
                                            - fieldPath: .values
                                              message: values is required with In and NotIn, and not allowed with Exists and
                                                DoesNotExist
                                              rule: (self.operator in ['In', 'NotIn']) == (has(self.values) && size(self.values)
                                                > 0)
                                          maxItems: 8
                                          x-kubernetes-list-type: atomic
                                    namespaceSelector:
                                      description: Selects the namespaces of the other pods by their labels. By default the
                                        group's namespace.
                                      type: object
                                      properties:
                                        matchLabels:
                                          description: Labels that an object must have, with these values.
                                          type: object
                                          additionalProperties:
                                            type: string
                                            maxLength: 63
                                            x-kubernetes-validations:
                                            - message: 'must be a label value: at most 63 letters, digits, ''-'', ''_'' and
                                                ''.'', with a letter or digit at both ends'
                                              rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                                          maxProperties: 32
                                          x-kubernetes-validations:
                                          - message: label keys must have at most 63 letters, digits, '-', '_' and '.', after
                                              an optional DNS prefix and '/'
                                            rule: self.all(k, size(k) <= 317 && k.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))
                                        matchExpressions:
                                          description: Additional conditions. An object must meet all of them.
                                          type: array
                                          items:
                                            description: A condition on a label.
                                            type: object
                                            properties:
                                              key:
                                                description: Key of the label.
                                                type: string
                                                maxLength: 317
                                                x-kubernetes-validations:
                                                - message: 'must be a label key: at most 63 letters, digits, ''-'', ''_''
                                                    and ''.'', after an optional DNS prefix and ''/'''
                                                  rule: self.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                                              operator:
                                                description: How the label is compared with the values.
                                                type: string
                                                enum:
                                                - In
                                                - NotIn
                                                - Exists
                                                - DoesNotExist
                                              values:
                                                description: Values for In and NotIn.
                                                type: array
                                                items:
                                                  type: string
                                                  maxLength: 63
                                                  x-kubernetes-validations:
                                                  - message: 'must be a label value: at most 63 letters, digits, ''-'', ''_''
                                                      and ''.'', with a letter or digit at both ends'
                                                    rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                                                maxItems: 32
                                                x-kubernetes-list-type: atomic
                                            required:
                                            - key
                                            - operator
                                            x-kubernetes-validations:
                                            - fieldPath: .values
                                              message: values is required with In and NotIn, and not allowed with Exists and
                                                DoesNotExist
                                              rule: (self.operator in ['In', 'NotIn']) == (has(self.values) && size(self.values)
                                                > 0)
                                          maxItems: 8
                                          x-kubernetes-list-type: atomic
                                    namespaces:
                                      description: Names of the namespaces of the other pods.
                                      type: array
                                      items:
                                        type: string
                                        maxLength: 253
                                        x-kubernetes-validations:
                                        - message: 'must be an object name: at most 253 lower-case letters, digits, ''-''
                                            and ''.'''
                                          rule: self.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')
                                      maxItems: 8
                                      x-kubernetes-list-type: atomic
                                  required:
                                  - topologyKey
                              required:
                              - weight
                              - podAffinityTerm
                            maxItems: 8
                            x-kubernetes-list-type: atomic
                      podAntiAffinity:
                        description: Other pods with which the pods must not or should not share a domain.
                        type: object
                        properties:
                          requiredDuringSchedulingIgnoredDuringExecution:
                            description: Terms that a pod must meet to be scheduled.
                            type: array
                            items:
                              description: A group of other pods, and the topology domain in which they are considered.
                              type: object
                              properties:
                                topologyKey:
                                  description: Node label that defines the domains, such as kubernetes.io/hostname.
                                  type: string
                                  maxLength: 317
                                  x-kubernetes-validations:
                                  - message: 'must be a label key: at most 63 letters, digits, ''-'', ''_'' and ''.'', after
                                      an optional DNS prefix and ''/'''
                                    rule: self.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                                labelSelector:
                                  description: Selects the other pods by their labels.
                                  type: object
                                  properties:
                                    matchLabels:
                                      description: Labels that an object must have, with these values.
                                      type: object
                                      additionalProperties:
                                        type: string
                                        maxLength: 63
                                        x-kubernetes-validations:
                                        - message: 'must be a label value: at most 63 letters, digits, ''-'', ''_'' and ''.'',
                                            with a letter or digit at both ends'
                                          rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                                      maxProperties: 32
                                      x-kubernetes-validations:
                                      - message: label keys must have at most 63 letters, digits, '-', '_' and '.', after
                                          an optional DNS prefix and '/'
                                        rule: self.all(k, size(k) <= 317 && k.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))
                                    matchExpressions:
                                      description: Additional conditions. An object must meet all of them.
                                      type: array
                                      items:
                                        description: A condition on a label.
                                        type: object
                                        properties:
                                          key:
                                            description: Key of the label.
                                            type: string
                                            maxLength: 317
                                            x-kubernetes-validations:
                                            - message: 'must be a label key: at most 63 letters, digits, ''-'', ''_'' and
                                                ''.'', after an optional DNS prefix and ''/'''
                                              rule: self.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                                          operator:
                                            description: How the label is compared with the values.
                                            type: string
                                            enum:
                                            - In
                                            - NotIn
                                            - Exists
                                            - DoesNotExist
                                          values:
                                            description: Values for In and NotIn.
                                            type: array
                                            items:
                                              type: string
                                              maxLength: 63
                                              x-kubernetes-validations:
                                              - message: 'must be a label value: at most 63 letters, digits, ''-'', ''_''
                                                  and ''.'', with a letter or digit at both ends'
                                                rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                                            maxItems: 32
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        x-kubernetes-validations:
                                        - fieldPath: .values
                                          message: values is required with In and NotIn, and not allowed with Exists and DoesNotExist
                                          rule: (self.operator in ['In', 'NotIn']) == (has(self.values) && size(self.values)
                                            > 0)
                                      maxItems: 8
                                      x-kubernetes-list-type: atomic
                                namespaceSelector:
                                  description: Selects the namespaces of the other pods by their labels. By default the group's
                                    namespace.
                                  type: object
                                  properties:
                                    matchLabels:
                                      description: Labels that an object must have, with these values.
                                      type: object
                                      additionalProperties:
                                        type: string
                                        maxLength: 63
                                        x-kubernetes-validations:
                                        - message: 'must be a label value: at most 63 letters, digits, ''-'', ''_'' and ''.'',
                                            with a letter or digit at both ends'
                                          rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                                      maxProperties: 32
                                      x-kubernetes-validations:
                                      - message: label keys must have at most 63 letters, digits, '-', '_' and '.', after
                                          an optional DNS prefix and '/'
                                        rule: self.all(k, size(k) <= 317 && k.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))
                                    matchExpressions:
                                      description: Additional conditions. An object must meet all of them.
                                      type: array
                                      items:
                                        description: A condition on a label.
                                        type: object
                                        properties:
                                          key:
                                            description: Key of the label.
                                            type: string
                                            maxLength: 317
                                            x-kubernetes-validations:
                                            - message: 'must be a label key: at most 63 letters, digits, ''-'', ''_'' and
                                                ''.'', after an optional DNS prefix and ''/'''
                                              rule: self.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                                          operator:
                                            description: How the label is compared with the values.
                                            type: string
                                            enum:
                                            - In
                                            - NotIn
                                            - Exists
                                            - DoesNotExist
                                          values:
                                            description: Values for In and NotIn.
                                            type: array
                                            items:
                                              type: string
                                              maxLength: 63
                                              x-kubernetes-validations:
                                              - message: 'must be a label value: at most 63 letters, digits, ''-'', ''_''
                                                  and ''.'', with a letter or digit at both ends'
                                                rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                                            maxItems: 32
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        x-kubernetes-validations:
                                        - fieldPath: .values
                                          message: values is required with In and NotIn, and not allowed with Exists and DoesNotExist
                                          rule: (self.operator in ['In', 'NotIn']) == (has(self.values) && size(self.values)
                                            > 0)
                                      maxItems: 8
                                      x-kubernetes-list-type: atomic
                                namespaces:
                                  description: Names of the namespaces of the other pods.
                                  type: array
                                  items:
                                    type: string
                                    maxLength: 253
                                    x-kubernetes-validations:
                                    - message: 'must be an object name: at most 253 lower-case letters, digits, ''-'' and
                                        ''.'''
                                      rule: self.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')
                                  maxItems: 8
                                  x-kubernetes-list-type: atomic
                              required:
                              - topologyKey
                            maxItems: 8
                            x-kubernetes-list-type: atomic
                          preferredDuringSchedulingIgnoredDuringExecution:
                            description: Terms that are met if possible.
                            type: array
                            items:
                              description: A preference about other pods.
                              type: object
                              properties:
                                weight:
                                  description: Weight of the preference, from 1 to 100.
                                  type: integer
                                  format: int32
                                  maximum: 100
                                  minimum: 1
                                podAffinityTerm:
                                  description: The other pods, and the domain.
                                  type: object
                                  properties:
                                    topologyKey:
                                      description: Node label that defines the domains, such as kubernetes.io/hostname.
                                      type: string
                                      maxLength: 317
                                      x-kubernetes-validations:
                                      - message: 'must be a label key: at most 63 letters, digits, ''-'', ''_'' and ''.'',
                                          after an optional DNS prefix and ''/'''
                                        rule: self.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                                    labelSelector:
                                      description: Selects the other pods by their labels.
                                      type: object
                                      properties:
                                        matchLabels:
                                          description: Labels that an object must have, with these values.
                                          type: object
                                          additionalProperties:
                                            type: string
                                            maxLength: 63
                                            x-kubernetes-validations:
                                            - message: 'must be a label value: at most 63 letters, digits, ''-'', ''_'' and
                                                ''.'', with a letter or digit at both ends'
                                              rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                                          maxProperties: 32
                                          x-kubernetes-validations:
                                          - message: label keys must have at most 63 letters, digits, '-', '_' and '.', after
                                              an optional DNS prefix and '/'
                                            rule: self.all(k, size(k) <= 317 && k.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))
                                        matchExpressions:
                                          description: Additional conditions. An object must meet all of them.
                                          type: array
                                          items:
                                            description: A condition on a label.
                                            type: object
                                            properties:
                                              key:
                                                description: Key of the label.
                                                type: string
                                                maxLength: 317
                                                x-kubernetes-validations:
                                                - message: 'must be a label key: at most 63 letters, digits, ''-'', ''_''
                                                    and ''.'', after an optional DNS prefix and ''/'''
                                                  rule: self.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                                              operator:
                                                description: How the label is compared with the values.
                                                type: string
                                                enum:
                                                - In
                                                - NotIn
                                                - Exists
                                                - DoesNotExist
                                              values:
                                                description: Values for In and NotIn.
                                                type: array
                                                items:
                                                  type: string
                                                  maxLength: 63
                                                  x-kubernetes-validations:
                                                  - message: 'must be a label value: at most 63 letters, digits, ''-'', ''_''
                                                      and ''.'', with a letter or digit at both ends'
                                                    rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                                                maxItems: 32
                                                x-kubernetes-list-type: atomic
                                            required:
                                            - key
                                            - operator
                                            x-kubernetes-validations:
                                            - fieldPath: .values
                                              message: values is required with In and NotIn, and not allowed with Exists and
                                                DoesNotExist
                                              rule: (self.operator in ['In', 'NotIn']) == (has(self.values) && size(self.values)
                                                > 0)
                                          maxItems: 8
                                          x-kubernetes-list-type: atomic
                                    namespaceSelector:
                                      description: Selects the namespaces of the other pods by their labels. By default the
                                        group's namespace.
                                      type: object
                                      properties:
                                        matchLabels:
                                          description: Labels that an object must have, with these values.
                                          type: object
                                          additionalProperties:
                                            type: string
                                            maxLength: 63
                                            x-kubernetes-validations:
                                            - message: 'must be a label value: at most 63 letters, digits, ''-'', ''_'' and
                                                ''.'', with a letter or digit at both ends'
                                              rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                                          maxProperties: 32
                                          x-kubernetes-validations:
                                          - message: label keys must have at most 63 letters, digits, '-', '_' and '.', after
                                              an optional DNS prefix and '/'
                                            rule: self.all(k, size(k) <= 317 && k.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))
                                        matchExpressions:
                                          description: Additional conditions. An object must meet all of them.
                                          type: array
                                          items:
                                            description: A condition on a label.
                                            type: object
                                            properties:
                                              key:
                                                description: Key of the label.
                                                type: string
                                                maxLength: 317
                                                x-kubernetes-validations:
                                                - message: 'must be a label key: at most 63 letters, digits, ''-'', ''_''
                                                    and ''.'', after an optional DNS prefix and ''/'''
                                                  rule: self.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                                              operator:
                                                description: How the label is compared with the values.
                                                type: string
                                                enum:
                                                - In
                                                - NotIn
                                                - Exists
                                                - DoesNotExist
                                              values:
                                                description: Values for In and NotIn.
                                                type: array
                                                items:
                                                  type: string
                                                  maxLength: 63
                                                  x-kubernetes-validations:
                                                  - message: 'must be a label value: at most 63 letters, digits, ''-'', ''_''
                                                      and ''.'', with a letter or digit at both ends'
                                                    rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                                                maxItems: 32
                                                x-kubernetes-list-type: atomic
                                            required:
                                            - key
                                            - operator
                                            x-kubernetes-validations:
                                            - fieldPath: .values
                                              message: values is required with In and NotIn, and not allowed with Exists and
                                                DoesNotExist
                                              rule: (self.operator in ['In', 'NotIn']) == (has(self.values) && size(self.values)
                                                > 0)
                                          maxItems: 8
                                          x-kubernetes-list-type: atomic
                                    namespaces:
                                      description: Names of the namespaces of the other pods.
                                      type: array
                                      items:
                                        type: string
                                        maxLength: 253
                                        x-kubernetes-validations:
                                        - message: 'must be an object name: at most 253 lower-case letters, digits, ''-''
                                            and ''.'''
                                          rule: self.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')
                                      maxItems: 8
                                      x-kubernetes-list-type: atomic
                                  required:
                                  - topologyKey
                              required:
                              - weight
                              - podAffinityTerm
                            maxItems: 8
                            x-kubernetes-list-type: atomic
                  topologySpreadConstraints:
                    description: Distribution of the members. By default the scheduler prefers different zones and different
                      nodes, but several members can share a node. Use DoNotSchedule to prevent this.
                    type: array
                    default:
                    - topologyKey: topology.kubernetes.io/zone
                      maxSkew: 1
                      whenUnsatisfiable: ScheduleAnyway
                    - topologyKey: kubernetes.io/hostname
                      maxSkew: 1
                      whenUnsatisfiable: ScheduleAnyway
                    items:
                      description: Distribution of the members over topology domains.
                      type: object
                      properties:
                        topologyKey:
                          description: Node label that defines the domains, such as topology.kubernetes.io/zone.
                          type: string
                          maxLength: 317
                          x-kubernetes-validations:
                          - message: 'must be a label key: at most 63 letters, digits, ''-'', ''_'' and ''.'', after an optional
                              DNS prefix and ''/'''
                            rule: self.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                        maxSkew:
                          description: Largest allowed difference between the numbers of members in two domains.
                          type: integer
                          format: int32
                          default: 1
                          maximum: 7
                          minimum: 1
                        whenUnsatisfiable:
                          description: ScheduleAnyway distributes the pods as evenly as possible. DoNotSchedule leaves a pod
                            pending instead.
                          type: string
                          enum:
                          - ScheduleAnyway
                          - DoNotSchedule
                          default: ScheduleAnyway
                      required:
                      - topologyKey
                    maxItems: 8
                    x-kubernetes-list-map-keys:
                    - topologyKey
                    x-kubernetes-list-type: map
                  priorityClassName:
                    description: PriorityClass of the pods. The chart of the operator must allow it.
                    type: string
                    maxLength: 253
                    x-kubernetes-validations:
                    - message: 'must be an object name: at most 253 lower-case letters, digits, ''-'' and ''.'''
                      rule: self.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')
              pod:
                description: Labels, annotations and environment of the pods.
                type: object
                properties:
                  labels:
                    description: Additional labels of the pods, the StatefulSet and new volume claims.
                    type: object
                    additionalProperties:
                      type: string
                      maxLength: 63
                      x-kubernetes-validations:
                      - message: 'must be a label value: at most 63 letters, digits, ''-'', ''_'' and ''.'', with a letter
                          or digit at both ends'
                        rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                    maxProperties: 32
                    x-kubernetes-validations:
                    - message: label keys must have at most 63 letters, digits, '-', '_' and '.', after an optional DNS prefix
                        and '/'
                      rule: self.all(k, size(k) <= 317 && k.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))
                    - message: 'labels must not use reserved keys: orderbook.dev/*, app.kubernetes.io/*, kubernetes.io/*,
                        statefulset.kubernetes.io/*, apps.kubernetes.io/*, controller-revision-hash, pod-template-hash'
                      rule: self.all(k, !k.startsWith('orderbook.dev/') && !k.startsWith('app.kubernetes.io/') && !k.startsWith('kubernetes.io/')
                        && !k.startsWith('statefulset.kubernetes.io/') && !k.startsWith('apps.kubernetes.io/') && k != 'controller-revision-hash'
                        && k != 'pod-template-hash')
                  annotations:
                    description: Additional annotations of the pods.
                    type: object
                    additionalProperties:
                      type: string
                      maxLength: 4096
                    maxProperties: 32
                    x-kubernetes-validations:
                    - message: annotation keys must have at most 63 letters, digits, '-', '_' and '.', after an optional DNS
                        prefix and '/'
                      rule: self.all(k, size(k) <= 317 && k.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))
                    - message: 'annotations must not use reserved keys: orderbook.dev/*, kubectl.kubernetes.io/*'
                      rule: self.all(k, !k.startsWith('orderbook.dev/') && !k.startsWith('kubectl.kubernetes.io/'))
                  env:
                    description: Environment variables of the node's container, for example for a tracing agent.
                    type: array
                    items:
                      description: An environment variable with a literal value.
                      type: object
                      properties:
                        name:
                          description: Name of the variable. Names that start with ORDERBOOK_ are reserved.
                          type: string
                          maxLength: 128
                          x-kubernetes-validations:
                          - message: 'must be the name of a variable: letters, digits and ''_'', not starting with a digit'
                            rule: self.matches('^[A-Za-z_][A-Za-z0-9_]*$')
                        value:
                          description: Value of the variable. References to other variables are not expanded.
                          type: string
                          maxLength: 4096
                      required:
                      - name
                      x-kubernetes-validations:
                      - fieldPath: .name
                        message: env must not set names that start with ORDERBOOK_; other fields set these variables
                        rule: '!self.name.startsWith(''ORDERBOOK_'')'
                    maxItems: 64
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
              monitoring:
                description: Collection of metrics by Prometheus.
                type: object
                default:
                  serviceMonitor: true
                  interval: 15s
                properties:
                  serviceMonitor:
                    description: Whether to create a ServiceMonitor if the cluster has this kind.
                    type: boolean
                    default: true
                  labels:
                    description: Labels of the ServiceMonitor, by which your Prometheus selects it.
                    type: object
                    additionalProperties:
                      type: string
                      maxLength: 63
                      x-kubernetes-validations:
                      - message: 'must be a label value: at most 63 letters, digits, ''-'', ''_'' and ''.'', with a letter
                          or digit at both ends'
                        rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                    maxProperties: 32
                    x-kubernetes-validations:
                    - message: label keys must have at most 63 letters, digits, '-', '_' and '.', after an optional DNS prefix
                        and '/'
                      rule: self.all(k, size(k) <= 317 && k.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))
                  interval:
                    description: Interval at which Prometheus collects the metrics.
                    type: string
                    default: 15s
                    maxLength: 16
                    x-kubernetes-validations:
                    - message: must be a duration from 1s to 1h, such as 100ms, 2s or 1m30s
                      rule: self.matches('^([0-9]{1,6}(ms|s|m|h)){1,4}$') && duration(self) >= duration('1s') && duration(self)
                        <= duration('1h')
              networkPolicy:
                description: Network access to the pods.
                type: object
                default:
                  enabled: true
                  clientsFrom:
                  - podSelector: {}
                  metricsFrom:
                  - namespaceSelector: {}
                properties:
                  enabled:
                    description: Whether to create NetworkPolicies for the pods.
                    type: boolean
                    default: true
                  clientsFrom:
                    description: Clients that may connect to the client port. By default the pods of the group's namespace;
                      an empty list allows none. A LoadBalancer needs an ipBlock here. A NodePort is open to all clients,
                      and takes no list.
                    type: array
                    default:
                    - podSelector: {}
                    items:
                      description: Pods or IP addresses that may connect.
                      type: object
                      properties:
                        namespaceSelector:
                          description: Selects pods by the labels of their namespace; {} selects all namespaces. By default
                            the group's namespace.
                          type: object
                          properties:
                            matchLabels:
                              description: Labels that an object must have, with these values.
                              type: object
                              additionalProperties:
                                type: string
                                maxLength: 63
                                x-kubernetes-validations:
                                - message: 'must be a label value: at most 63 letters, digits, ''-'', ''_'' and ''.'', with
                                    a letter or digit at both ends'
                                  rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                              maxProperties: 32
                              x-kubernetes-validations:
                              - message: label keys must have at most 63 letters, digits, '-', '_' and '.', after an optional
                                  DNS prefix and '/'
                                rule: self.all(k, size(k) <= 317 && k.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))
                            matchExpressions:
                              description: Additional conditions. An object must meet all of them.
                              type: array
                              items:
                                description: A condition on a label.
                                type: object
                                properties:
                                  key:
                                    description: Key of the label.
                                    type: string
                                    maxLength: 317
                                    x-kubernetes-validations:
                                    - message: 'must be a label key: at most 63 letters, digits, ''-'', ''_'' and ''.'', after
                                        an optional DNS prefix and ''/'''
                                      rule: self.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                                  operator:
                                    description: How the label is compared with the values.
                                    type: string
                                    enum:
                                    - In
                                    - NotIn
                                    - Exists
                                    - DoesNotExist
                                  values:
                                    description: Values for In and NotIn.
                                    type: array
                                    items:
                                      type: string
                                      maxLength: 63
                                      x-kubernetes-validations:
                                      - message: 'must be a label value: at most 63 letters, digits, ''-'', ''_'' and ''.'',
                                          with a letter or digit at both ends'
                                        rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                                    maxItems: 32
                                    x-kubernetes-list-type: atomic
                                required:
                                - key
                                - operator
                                x-kubernetes-validations:
                                - fieldPath: .values
                                  message: values is required with In and NotIn, and not allowed with Exists and DoesNotExist
                                  rule: (self.operator in ['In', 'NotIn']) == (has(self.values) && size(self.values) > 0)
                              maxItems: 8
                              x-kubernetes-list-type: atomic
                        podSelector:
                          description: Selects pods by their labels; {} selects all pods.
                          type: object
                          properties:
                            matchLabels:
                              description: Labels that an object must have, with these values.
                              type: object
                              additionalProperties:
                                type: string
                                maxLength: 63
                                x-kubernetes-validations:
                                - message: 'must be a label value: at most 63 letters, digits, ''-'', ''_'' and ''.'', with
                                    a letter or digit at both ends'
                                  rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                              maxProperties: 32
                              x-kubernetes-validations:
                              - message: label keys must have at most 63 letters, digits, '-', '_' and '.', after an optional
                                  DNS prefix and '/'
                                rule: self.all(k, size(k) <= 317 && k.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))
                            matchExpressions:
                              description: Additional conditions. An object must meet all of them.
                              type: array
                              items:
                                description: A condition on a label.
                                type: object
                                properties:
                                  key:
                                    description: Key of the label.
                                    type: string
                                    maxLength: 317
                                    x-kubernetes-validations:
                                    - message: 'must be a label key: at most 63 letters, digits, ''-'', ''_'' and ''.'', after
                                        an optional DNS prefix and ''/'''
                                      rule: self.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                                  operator:
                                    description: How the label is compared with the values.
                                    type: string
                                    enum:
                                    - In
                                    - NotIn
                                    - Exists
                                    - DoesNotExist
                                  values:
                                    description: Values for In and NotIn.
                                    type: array
                                    items:
                                      type: string
                                      maxLength: 63
                                      x-kubernetes-validations:
                                      - message: 'must be a label value: at most 63 letters, digits, ''-'', ''_'' and ''.'',
                                          with a letter or digit at both ends'
                                        rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                                    maxItems: 32
                                    x-kubernetes-list-type: atomic
                                required:
                                - key
                                - operator
                                x-kubernetes-validations:
                                - fieldPath: .values
                                  message: values is required with In and NotIn, and not allowed with Exists and DoesNotExist
                                  rule: (self.operator in ['In', 'NotIn']) == (has(self.values) && size(self.values) > 0)
                              maxItems: 8
                              x-kubernetes-list-type: atomic
                        ipBlock:
                          description: A range of IP addresses, for clients outside the cluster.
                          type: object
                          properties:
                            cidr:
                              description: The range, such as 10.0.0.0/8.
                              type: string
                              maxLength: 49
                              x-kubernetes-validations:
                              - message: must be a CIDR range, such as 10.0.0.0/8 or 2001:db8::/32
                                rule: isCIDR(self)
                            except:
                              description: Smaller ranges inside it that are excluded.
                              type: array
                              items:
                                type: string
                                maxLength: 49
                                x-kubernetes-validations:
                                - message: must be a CIDR range, such as 10.0.0.0/8 or 2001:db8::/32
                                  rule: isCIDR(self)
                              maxItems: 16
                              x-kubernetes-list-type: atomic
                          required:
                          - cidr
                          x-kubernetes-validations:
                          - fieldPath: .except
                            message: except may contain only ranges that are smaller than cidr and inside it
                            rule: '!has(self.except) || !isCIDR(self.cidr) || self.except.all(e, !isCIDR(e) || (cidr(self.cidr).containsIP(cidr(e).ip())
                              && cidr(e).prefixLength() > cidr(self.cidr).prefixLength()))'
                      x-kubernetes-validations:
                      - message: a peer must have either an ipBlock, or a namespaceSelector, a podSelector or both
                        rule: has(self.ipBlock) != (has(self.namespaceSelector) || has(self.podSelector))
                    maxItems: 16
                    x-kubernetes-list-type: atomic
                  metricsFrom:
                    description: Clients that may read metrics and probes. By default all pods of the cluster; an empty list
                      allows none.
                    type: array
                    default:
                    - namespaceSelector: {}
                    items:
                      description: Pods or IP addresses that may connect.
                      type: object
                      properties:
                        namespaceSelector:
                          description: Selects pods by the labels of their namespace; {} selects all namespaces. By default
                            the group's namespace.
                          type: object
                          properties:
                            matchLabels:
                              description: Labels that an object must have, with these values.
                              type: object
                              additionalProperties:
                                type: string
                                maxLength: 63
                                x-kubernetes-validations:
                                - message: 'must be a label value: at most 63 letters, digits, ''-'', ''_'' and ''.'', with
                                    a letter or digit at both ends'
                                  rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                              maxProperties: 32
                              x-kubernetes-validations:
                              - message: label keys must have at most 63 letters, digits, '-', '_' and '.', after an optional
                                  DNS prefix and '/'
                                rule: self.all(k, size(k) <= 317 && k.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))
                            matchExpressions:
                              description: Additional conditions. An object must meet all of them.
                              type: array
                              items:
                                description: A condition on a label.
                                type: object
                                properties:
                                  key:
                                    description: Key of the label.
                                    type: string
                                    maxLength: 317
                                    x-kubernetes-validations:
                                    - message: 'must be a label key: at most 63 letters, digits, ''-'', ''_'' and ''.'', after
                                        an optional DNS prefix and ''/'''
                                      rule: self.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                                  operator:
                                    description: How the label is compared with the values.
                                    type: string
                                    enum:
                                    - In
                                    - NotIn
                                    - Exists
                                    - DoesNotExist
                                  values:
                                    description: Values for In and NotIn.
                                    type: array
                                    items:
                                      type: string
                                      maxLength: 63
                                      x-kubernetes-validations:
                                      - message: 'must be a label value: at most 63 letters, digits, ''-'', ''_'' and ''.'',
                                          with a letter or digit at both ends'
                                        rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                                    maxItems: 32
                                    x-kubernetes-list-type: atomic
                                required:
                                - key
                                - operator
                                x-kubernetes-validations:
                                - fieldPath: .values
                                  message: values is required with In and NotIn, and not allowed with Exists and DoesNotExist
                                  rule: (self.operator in ['In', 'NotIn']) == (has(self.values) && size(self.values) > 0)
                              maxItems: 8
                              x-kubernetes-list-type: atomic
                        podSelector:
                          description: Selects pods by their labels; {} selects all pods.
                          type: object
                          properties:
                            matchLabels:
                              description: Labels that an object must have, with these values.
                              type: object
                              additionalProperties:
                                type: string
                                maxLength: 63
                                x-kubernetes-validations:
                                - message: 'must be a label value: at most 63 letters, digits, ''-'', ''_'' and ''.'', with
                                    a letter or digit at both ends'
                                  rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                              maxProperties: 32
                              x-kubernetes-validations:
                              - message: label keys must have at most 63 letters, digits, '-', '_' and '.', after an optional
                                  DNS prefix and '/'
                                rule: self.all(k, size(k) <= 317 && k.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))
                            matchExpressions:
                              description: Additional conditions. An object must meet all of them.
                              type: array
                              items:
                                description: A condition on a label.
                                type: object
                                properties:
                                  key:
                                    description: Key of the label.
                                    type: string
                                    maxLength: 317
                                    x-kubernetes-validations:
                                    - message: 'must be a label key: at most 63 letters, digits, ''-'', ''_'' and ''.'', after
                                        an optional DNS prefix and ''/'''
                                      rule: self.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                                  operator:
                                    description: How the label is compared with the values.
                                    type: string
                                    enum:
                                    - In
                                    - NotIn
                                    - Exists
                                    - DoesNotExist
                                  values:
                                    description: Values for In and NotIn.
                                    type: array
                                    items:
                                      type: string
                                      maxLength: 63
                                      x-kubernetes-validations:
                                      - message: 'must be a label value: at most 63 letters, digits, ''-'', ''_'' and ''.'',
                                          with a letter or digit at both ends'
                                        rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                                    maxItems: 32
                                    x-kubernetes-list-type: atomic
                                required:
                                - key
                                - operator
                                x-kubernetes-validations:
                                - fieldPath: .values
                                  message: values is required with In and NotIn, and not allowed with Exists and DoesNotExist
                                  rule: (self.operator in ['In', 'NotIn']) == (has(self.values) && size(self.values) > 0)
                              maxItems: 8
                              x-kubernetes-list-type: atomic
                        ipBlock:
                          description: A range of IP addresses, for clients outside the cluster.
                          type: object
                          properties:
                            cidr:
                              description: The range, such as 10.0.0.0/8.
                              type: string
                              maxLength: 49
                              x-kubernetes-validations:
                              - message: must be a CIDR range, such as 10.0.0.0/8 or 2001:db8::/32
                                rule: isCIDR(self)
                            except:
                              description: Smaller ranges inside it that are excluded.
                              type: array
                              items:
                                type: string
                                maxLength: 49
                                x-kubernetes-validations:
                                - message: must be a CIDR range, such as 10.0.0.0/8 or 2001:db8::/32
                                  rule: isCIDR(self)
                              maxItems: 16
                              x-kubernetes-list-type: atomic
                          required:
                          - cidr
                          x-kubernetes-validations:
                          - fieldPath: .except
                            message: except may contain only ranges that are smaller than cidr and inside it
                            rule: '!has(self.except) || !isCIDR(self.cidr) || self.except.all(e, !isCIDR(e) || (cidr(self.cidr).containsIP(cidr(e).ip())
                              && cidr(e).prefixLength() > cidr(self.cidr).prefixLength()))'
                      x-kubernetes-validations:
                      - message: a peer must have either an ipBlock, or a namespaceSelector, a podSelector or both
                        rule: has(self.ipBlock) != (has(self.namespaceSelector) || has(self.podSelector))
                    maxItems: 16
                    x-kubernetes-list-type: atomic
                  egressTo:
                    description: Destinations to which the pods may connect, in addition to each other and the name servers.
                      By default outgoing traffic is not restricted. Set it, even to an empty list, if the namespace denies
                      outgoing traffic by default.
                    type: array
                    items:
                      description: Pods or IP addresses that may connect.
                      type: object
                      properties:
                        namespaceSelector:
                          description: Selects pods by the labels of their namespace; {} selects all namespaces. By default
                            the group's namespace.
                          type: object
                          properties:
                            matchLabels:
                              description: Labels that an object must have, with these values.
                              type: object
                              additionalProperties:
                                type: string
                                maxLength: 63
                                x-kubernetes-validations:
                                - message: 'must be a label value: at most 63 letters, digits, ''-'', ''_'' and ''.'', with
                                    a letter or digit at both ends'
                                  rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                              maxProperties: 32
                              x-kubernetes-validations:
                              - message: label keys must have at most 63 letters, digits, '-', '_' and '.', after an optional
                                  DNS prefix and '/'
                                rule: self.all(k, size(k) <= 317 && k.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))
                            matchExpressions:
                              description: Additional conditions. An object must meet all of them.
                              type: array
                              items:
                                description: A condition on a label.
                                type: object
                                properties:
                                  key:
                                    description: Key of the label.
                                    type: string
                                    maxLength: 317
                                    x-kubernetes-validations:
                                    - message: 'must be a label key: at most 63 letters, digits, ''-'', ''_'' and ''.'', after
                                        an optional DNS prefix and ''/'''
                                      rule: self.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                                  operator:
                                    description: How the label is compared with the values.
                                    type: string
                                    enum:
                                    - In
                                    - NotIn
                                    - Exists
                                    - DoesNotExist
                                  values:
                                    description: Values for In and NotIn.
                                    type: array
                                    items:
                                      type: string
                                      maxLength: 63
                                      x-kubernetes-validations:
                                      - message: 'must be a label value: at most 63 letters, digits, ''-'', ''_'' and ''.'',
                                          with a letter or digit at both ends'
                                        rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                                    maxItems: 32
                                    x-kubernetes-list-type: atomic
                                required:
                                - key
                                - operator
                                x-kubernetes-validations:
                                - fieldPath: .values
                                  message: values is required with In and NotIn, and not allowed with Exists and DoesNotExist
                                  rule: (self.operator in ['In', 'NotIn']) == (has(self.values) && size(self.values) > 0)
                              maxItems: 8
                              x-kubernetes-list-type: atomic
                        podSelector:
                          description: Selects pods by their labels; {} selects all pods.
                          type: object
                          properties:
                            matchLabels:
                              description: Labels that an object must have, with these values.
                              type: object
                              additionalProperties:
                                type: string
                                maxLength: 63
                                x-kubernetes-validations:
                                - message: 'must be a label value: at most 63 letters, digits, ''-'', ''_'' and ''.'', with
                                    a letter or digit at both ends'
                                  rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                              maxProperties: 32
                              x-kubernetes-validations:
                              - message: label keys must have at most 63 letters, digits, '-', '_' and '.', after an optional
                                  DNS prefix and '/'
                                rule: self.all(k, size(k) <= 317 && k.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))
                            matchExpressions:
                              description: Additional conditions. An object must meet all of them.
                              type: array
                              items:
                                description: A condition on a label.
                                type: object
                                properties:
                                  key:
                                    description: Key of the label.
                                    type: string
                                    maxLength: 317
                                    x-kubernetes-validations:
                                    - message: 'must be a label key: at most 63 letters, digits, ''-'', ''_'' and ''.'', after
                                        an optional DNS prefix and ''/'''
                                      rule: self.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                                  operator:
                                    description: How the label is compared with the values.
                                    type: string
                                    enum:
                                    - In
                                    - NotIn
                                    - Exists
                                    - DoesNotExist
                                  values:
                                    description: Values for In and NotIn.
                                    type: array
                                    items:
                                      type: string
                                      maxLength: 63
                                      x-kubernetes-validations:
                                      - message: 'must be a label value: at most 63 letters, digits, ''-'', ''_'' and ''.'',
                                          with a letter or digit at both ends'
                                        rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                                    maxItems: 32
                                    x-kubernetes-list-type: atomic
                                required:
                                - key
                                - operator
                                x-kubernetes-validations:
                                - fieldPath: .values
                                  message: values is required with In and NotIn, and not allowed with Exists and DoesNotExist
                                  rule: (self.operator in ['In', 'NotIn']) == (has(self.values) && size(self.values) > 0)
                              maxItems: 8
                              x-kubernetes-list-type: atomic
                        ipBlock:
                          description: A range of IP addresses, for clients outside the cluster.
                          type: object
                          properties:
                            cidr:
                              description: The range, such as 10.0.0.0/8.
                              type: string
                              maxLength: 49
                              x-kubernetes-validations:
                              - message: must be a CIDR range, such as 10.0.0.0/8 or 2001:db8::/32
                                rule: isCIDR(self)
                            except:
                              description: Smaller ranges inside it that are excluded.
                              type: array
                              items:
                                type: string
                                maxLength: 49
                                x-kubernetes-validations:
                                - message: must be a CIDR range, such as 10.0.0.0/8 or 2001:db8::/32
                                  rule: isCIDR(self)
                              maxItems: 16
                              x-kubernetes-list-type: atomic
                          required:
                          - cidr
                          x-kubernetes-validations:
                          - fieldPath: .except
                            message: except may contain only ranges that are smaller than cidr and inside it
                            rule: '!has(self.except) || !isCIDR(self.cidr) || self.except.all(e, !isCIDR(e) || (cidr(self.cidr).containsIP(cidr(e).ip())
                              && cidr(e).prefixLength() > cidr(self.cidr).prefixLength()))'
                      x-kubernetes-validations:
                      - message: a peer must have either an ipBlock, or a namespaceSelector, a podSelector or both
                        rule: has(self.ipBlock) != (has(self.namespaceSelector) || has(self.podSelector))
                    maxItems: 16
                    x-kubernetes-list-type: atomic
              service:
                description: The Service for clients.
                type: object
                default:
                  type: ClusterIP
                properties:
                  type:
                    description: Type of the Service. NodePort and LoadBalancer make the group reachable from outside the
                      cluster. A NodePort is open to all clients. A LoadBalancer keeps their addresses, and admits those in
                      clientsFrom.
                    type: string
                    enum:
                    - ClusterIP
                    - NodePort
                    - LoadBalancer
                    default: ClusterIP
                  nodePort:
                    description: Port on every cluster node. By default Kubernetes chooses one.
                    type: integer
                    format: int32
                    maximum: 65535
                    minimum: 1
                  annotations:
                    description: Annotations of the Service, for example for the load balancer of a cloud. The chart of the
                      operator must allow their keys.
                    type: object
                    additionalProperties:
                      type: string
                      maxLength: 4096
                    maxProperties: 32
                    x-kubernetes-validations:
                    - message: annotation keys must have at most 63 letters, digits, '-', '_' and '.', after an optional DNS
                        prefix and '/'
                      rule: self.all(k, size(k) <= 317 && k.matches('^([a-z0-9][-a-z0-9.]{0,251}[a-z0-9]/|[a-z0-9]/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))
                    - message: 'annotations must not use reserved keys: orderbook.dev/*, kubectl.kubernetes.io/*'
                      rule: self.all(k, !k.startsWith('orderbook.dev/') && !k.startsWith('kubectl.kubernetes.io/'))
                x-kubernetes-validations:
                - fieldPath: .nodePort
                  message: nodePort requires type NodePort or LoadBalancer
                  rule: '!has(self.nodePort) || self.type != ''ClusterIP'''
              paused:
                description: Whether the operator stops changing pods, members and pairs. It still updates the status, renews
                  certificates and handles the deletion of the group.
                type: boolean
                default: false
              minReady:
                description: Time for which an updated pod must be ready without interruption before the next pod is replaced.
                type: string
                default: 10s
                maxLength: 16
                x-kubernetes-validations:
                - message: must be a duration from 0s to 1h, such as 100ms, 2s or 1m30s
                  rule: self.matches('^([0-9]{1,6}(ms|s|m|h)){1,4}$') && duration(self) >= duration('0s') && duration(self)
                    <= duration('1h')
              progressDeadline:
                description: Time within which an updated pod must become ready and catch up. Otherwise the update is rolled
                  back.
                type: string
                default: 10m
                maxLength: 16
                x-kubernetes-validations:
                - message: must be a duration from 10s to 24h, such as 100ms, 2s or 1m30s
                  rule: self.matches('^([0-9]{1,6}(ms|s|m|h)){1,4}$') && duration(self) >= duration('10s') && duration(self)
                    <= duration('24h')
            x-kubernetes-validations:
            - fieldPath: .service.type
              message: 'a LoadBalancer is for clients outside the cluster: add their ipBlock to networkPolicy.clientsFrom
                (0.0.0.0/0 for all)'
              rule: '!self.networkPolicy.enabled || self.service.type != ''LoadBalancer'' || self.networkPolicy.clientsFrom.exists(p,
                has(p.ipBlock))'
            - fieldPath: .service.type
              message: 'a NodePort hides the addresses of its clients, so it is open to all: remove networkPolicy.clientsFrom,
                or use a LoadBalancer'
              rule: '!self.networkPolicy.enabled || self.service.type != ''NodePort'' || (size(self.networkPolicy.clientsFrom)
                == 1 && self.networkPolicy.clientsFrom.all(p, has(p.podSelector) && !has(p.namespaceSelector) && (!has(p.podSelector.matchLabels)
                || size(p.podSelector.matchLabels) == 0) && (!has(p.podSelector.matchExpressions) || size(p.podSelector.matchExpressions)
                == 0)))'
            - fieldPath: .streams.retention.memory
              message: streams.retention.memory must be at most half of a member's memory; the order book needs the rest
              rule: '!has(self.streams.retention.memory) || (has(self.resources.limits) && has(self.resources.limits.memory)
                ? (!(isQuantity(string(self.resources.limits.memory)) && isQuantity(string(self.streams.retention.memory)))
                || quantity(string(self.resources.limits.memory)).sub(quantity(string(self.streams.retention.memory))).compareTo(quantity(string(self.streams.retention.memory)))
                >= 0) : has(self.resources.requests.memory) ? (!(isQuantity(string(self.resources.requests.memory)) && isQuantity(string(self.streams.retention.memory)))
                || quantity(string(self.resources.requests.memory)).sub(quantity(string(self.streams.retention.memory))).compareTo(quantity(string(self.streams.retention.memory)))
                >= 0) : (!(isQuantity(string(self.streams.retention.memory))) || quantity(''1Gi'').sub(quantity(string(self.streams.retention.memory))).compareTo(quantity(string(self.streams.retention.memory)))
                >= 0))'
            - fieldPath: .archive.url
              message: archive.url must differ from the URL in bootstrap, because each group writes its own archive
              rule: '!has(self.archive) || !has(self.bootstrap) || ((!has(self.bootstrap.restore) || self.bootstrap.restore.url
                != self.archive.url) && (!has(self.bootstrap.standby) || self.bootstrap.standby.url != self.archive.url))'
            - fieldPath: .archive
              message: a restore or a standby needs an archive of its own, which its fence names; with restore.inspect, it
                must have none
              rule: '!has(self.bootstrap) || (has(self.bootstrap.restore) && self.bootstrap.restore.inspect) != has(self.archive)'
            - fieldPath: .demoted
              message: demoted requires an archive, from which a standby takes over; to stop trading, halt the pairs
              rule: '!self.demoted || has(self.archive)'
            - fieldPath: .networkPolicy.egressTo
              message: networkPolicy.egressTo must include the object store of the archive
              rule: '!(has(self.archive) || has(self.bootstrap)) || !self.networkPolicy.enabled || !has(self.networkPolicy.egressTo)
                || size(self.networkPolicy.egressTo) > 0'
            - fieldPath: .bootstrap
              message: bootstrap cannot be added to an existing group; create another group instead
              reason: FieldValueForbidden
              rule: has(oldSelf.bootstrap) || !has(self.bootstrap)
            - fieldPath: .accounts
              message: accounts is immutable, because all orders must have the same rules; create another group instead
              reason: FieldValueForbidden
              rule: self.accounts == oldSelf.accounts
            - fieldPath: .accounts
              message: 'assets and the fees of pairs require accounts: spot'
              rule: self.accounts == 'spot' || ((!has(self.assets) || size(self.assets) == 0) && (!has(self.pairs) || self.pairs.all(p,
                !has(p.fees))))
            - fieldPath: .pairs
              message: pairs must differ in more than case and the place of the slash, because some APIs call both AB/C and
                a/bc ABC
              rule: '!has(self.pairs) || self.pairs.all(p, self.pairs.exists_one(q, (p.base + p.quote).lowerAscii() == (q.base
                + q.quote).lowerAscii()))'
            - fieldPath: .pairs
              message: names of assets must not differ only in case (pairs.base and pairs.base)
              rule: '!has(self.pairs) || !has(self.pairs) || self.pairs.all(p, self.pairs.all(q, p.base.lowerAscii() != q.base.lowerAscii()
                || p.base == q.base))'
            - fieldPath: .pairs
              message: names of assets must not differ only in case (pairs.base and pairs.quote)
              rule: '!has(self.pairs) || !has(self.pairs) || self.pairs.all(p, self.pairs.all(q, p.base.lowerAscii() != q.quote.lowerAscii()
                || p.base == q.quote))'
            - fieldPath: .pairs
              message: names of assets must not differ only in case (pairs.quote and pairs.quote)
              rule: '!has(self.pairs) || !has(self.pairs) || self.pairs.all(p, self.pairs.all(q, p.quote.lowerAscii() != q.quote.lowerAscii()
                || p.quote == q.quote))'
            - fieldPath: .assets
              message: names of assets must not differ only in case (assets.name and assets.name)
              rule: '!has(self.assets) || !has(self.assets) || self.assets.all(p, self.assets.all(q, p.name.lowerAscii() !=
                q.name.lowerAscii() || p.name == q.name))'
            - fieldPath: .assets
              message: names of assets must not differ only in case (assets.name and pairs.base)
              rule: '!has(self.assets) || !has(self.pairs) || self.assets.all(p, self.pairs.all(q, p.name.lowerAscii() !=
                q.base.lowerAscii() || p.name == q.base))'
            - fieldPath: .assets
              message: names of assets must not differ only in case (assets.name and pairs.quote)
              rule: '!has(self.assets) || !has(self.pairs) || self.assets.all(p, self.pairs.all(q, p.name.lowerAscii() !=
                q.quote.lowerAscii() || p.name == q.quote))'
            - fieldPath: .pairs
              message: the base asset of each pair needs as many decimals as lotSize, and the quote asset as many as tickSize
                and lotSize together; an asset has 8 unless it is listed in assets
              rule: 'self.accounts != ''spot'' || !has(self.pairs) || self.pairs.all(p, (has(self.assets) && self.assets.exists(a,
                a.name == p.base) ? self.assets.exists(a, a.name == p.base && (p.lotSize.contains(''.'') ? size(p.lotSize)
                - p.lotSize.indexOf(''.'') - 1 : 0) <= a.decimals) : (p.lotSize.contains(''.'') ? size(p.lotSize) - p.lotSize.indexOf(''.'')
                - 1 : 0) <= 8) && (has(self.assets) && self.assets.exists(a, a.name == p.quote) ? self.assets.exists(a, a.name
                == p.quote && (p.lotSize.contains(''.'') ? size(p.lotSize) - p.lotSize.indexOf(''.'') - 1 : 0) + (p.tickSize.contains(''.'')
                ? size(p.tickSize) - p.tickSize.indexOf(''.'') - 1 : 0) <= a.decimals) : (p.lotSize.contains(''.'') ? size(p.lotSize)
                - p.lotSize.indexOf(''.'') - 1 : 0) + (p.tickSize.contains(''.'') ? size(p.tickSize) - p.tickSize.indexOf(''.'')
                - 1 : 0) <= 8))'
            - fieldPath: .pairs
              message: lotSize in the base asset, and tickSize times lotSize in the quote asset, can be at most 4.6e+18 units;
                use smaller sizes, or assets with fewer decimals
              rule: 'self.accounts != ''spot'' || !has(self.pairs) || self.pairs.all(p, (has(self.assets) && self.assets.exists(a,
                a.name == p.base) ? self.assets.exists(a, a.name == p.base && double(p.lotSize) * [1e0, 1e1, 1e2, 1e3, 1e4,
                1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15, 1e16, 1e17, 1e18][a.decimals] <= 4.6e+18) : double(p.lotSize)
                * 1e8 <= 4.6e+18) && (has(self.assets) && self.assets.exists(a, a.name == p.quote) ? self.assets.exists(a,
                a.name == p.quote && double(p.lotSize) * double(p.tickSize) * [1e0, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8,
                1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15, 1e16, 1e17, 1e18][a.decimals] <= 4.6e+18) : double(p.lotSize) * double(p.tickSize)
                * 1e8 <= 4.6e+18))'
            - fieldPath: .assets
              message: assets cannot be removed or changed, because balances use their decimals
              reason: FieldValueForbidden
              rule: '!has(oldSelf.assets) || oldSelf.assets.all(o, has(self.assets) && self.assets.exists(a, a.name == o.name
                && a.decimals == o.decimals))'
            - fieldPath: .assets
              message: an asset of an existing pair keeps its 8 decimals, because balances use them
              reason: FieldValueForbidden
              rule: '!has(self.assets) || !has(oldSelf.pairs) || self.assets.all(a, a.decimals == 8 || (has(oldSelf.assets)
                && oldSelf.assets.exists(o, o.name == a.name)) || oldSelf.pairs.all(p, p.base != a.name && p.quote != a.name))'
            - fieldPath: .gateway
              message: 'gateway requires accounts: spot, and history, which may be {}'
              rule: '!has(self.gateway) || (self.accounts == ''spot'' && has(self.history))'
            - fieldPath: .gateway.service.type
              message: 'a LoadBalancer is for clients outside the cluster: add their ipBlock to gateway.clientsFrom (0.0.0.0/0
                for all)'
              rule: '!has(self.gateway) || !self.networkPolicy.enabled || self.gateway.service.type != ''LoadBalancer'' ||
                self.gateway.clientsFrom.exists(p, has(p.ipBlock))'
            - fieldPath: .gateway.service.type
              message: 'a NodePort hides the addresses of its clients, so it is open to all: remove gateway.clientsFrom, or
                use a LoadBalancer'
              rule: '!has(self.gateway) || !self.networkPolicy.enabled || self.gateway.service.type != ''NodePort'' || (size(self.gateway.clientsFrom)
                == 1 && self.gateway.clientsFrom.all(p, has(p.podSelector) && !has(p.namespaceSelector) && (!has(p.podSelector.matchLabels)
                || size(p.podSelector.matchLabels) == 0) && (!has(p.podSelector.matchExpressions) || size(p.podSelector.matchExpressions)
                == 0)))'
            - fieldPath: .fix.service.type
              message: 'a LoadBalancer is for clients outside the cluster: add their ipBlock to fix.clientsFrom (0.0.0.0/0
                for all)'
              rule: '!has(self.fix) || !self.networkPolicy.enabled || self.fix.service.type != ''LoadBalancer'' || self.fix.clientsFrom.exists(p,
                has(p.ipBlock))'
            - fieldPath: .fix.service.type
              message: 'a NodePort hides the addresses of its clients, so it is open to all: remove fix.clientsFrom, or use
                a LoadBalancer'
              rule: '!has(self.fix) || !self.networkPolicy.enabled || self.fix.service.type != ''NodePort'' || (size(self.fix.clientsFrom)
                == 1 && self.fix.clientsFrom.all(p, has(p.podSelector) && !has(p.namespaceSelector) && (!has(p.podSelector.matchLabels)
                || size(p.podSelector.matchLabels) == 0) && (!has(p.podSelector.matchExpressions) || size(p.podSelector.matchExpressions)
                == 0)))'
            - fieldPath: .fix.keysSecret
              message: fix.keysSecret must equal gateway.keysSecret, so that one command revokes all credentials of a trader
              rule: '!has(self.gateway) || !has(self.fix) || self.fix.keysSecret == self.gateway.keysSecret'
            - fieldPath: .networkPolicy.egressTo
              message: networkPolicy.egressTo must include the database of the history
              rule: '!has(self.history) || !has(self.history.databaseSecret) || !self.networkPolicy.enabled || !has(self.networkPolicy.egressTo)
                || size(self.networkPolicy.egressTo) > 0'
          status:
            description: The observed state of the group.
            type: object
            properties:
              observedGeneration:
                description: Generation of the spec that the operator last processed.
                type: integer
                format: int32
                minimum: 0
              phase:
                description: Summary of the conditions in one word.
                type: string
                enum:
                - Bootstrapping
                - Restoring
                - Standby
                - Ready
                - AwaitsResume
                - Demoted
                - Updating
                - Degraded
                - Unavailable
                - Paused
                - Deleting
              conditions:
                description: The conditions Ready, Quorate, Progressing, Degraded and Paused. With spec.archive also Archiving
                  and ArchiveGap, with spec.bootstrap Restored or Promoted, and with add-ons GatewayReady, FixReady and HistoryReady.
                  Demoted, AwaitsResume, LossyTakeover and VersionRaisePending appear when they first apply.
                type: array
                items:
                  description: A condition of the group, in the usual form of Kubernetes.
                  type: object
                  properties:
                    type:
                      description: Type of the condition.
                      type: string
                      enum:
                      - Ready
                      - Quorate
                      - Progressing
                      - Degraded
                      - Paused
                      - Archiving
                      - ArchiveGap
                      - Restored
                      - Promoted
                      - Demoted
                      - AwaitsResume
                      - LossyTakeover
                      - GatewayReady
                      - FixReady
                      - HistoryReady
                      - VersionRaisePending
                    status:
                      description: True, False or Unknown.
                      type: string
                      enum:
                      - 'True'
                      - 'False'
                      - Unknown
                    reason:
                      description: Reason for the status, as one CamelCase word.
                      type: string
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                    message:
                      description: Explanation of the status, and the next step if something needs attention.
                      type: string
                      maxLength: 32768
                    lastTransitionTime:
                      description: Time of the last change of the status.
                      type: string
                      format: date-time
                    observedGeneration:
                      description: Generation of the spec for which the condition was determined.
                      type: integer
                      format: int32
                      minimum: 0
                  required:
                  - type
                  - status
                  - reason
                  - lastTransitionTime
                maxItems: 16
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              leader:
                description: Name of the leader. Absent if there is none.
                type: string
                maxLength: 63
              term:
                description: Raft term of the leader.
                type: integer
                format: int32
                minimum: 0
              members:
                description: Members in the committed Raft configuration. While a member is replaced, two entries have the
                  same name.
                type: array
                items:
                  description: A member in the committed Raft configuration.
                  type: object
                  properties:
                    name:
                      description: Name of the member's pod.
                      type: string
                      maxLength: 63
                    id:
                      description: Random id of the member's data directory. A member that lost its volume gets a new id.
                      type: string
                      maxLength: 20
                      pattern: ^[0-9]{1,20}$
                    role:
                      description: leader, voter, learner, or outgoing for a voter that is being removed.
                      type: string
                      enum:
                      - leader
                      - voter
                      - learner
                      - outgoing
                    lag:
                      description: none, catching_up, or stuck if the member makes no progress.
                      type: string
                      enum:
                      - none
                      - catching_up
                      - stuck
                    version:
                      description: Version of the image. Empty if unknown.
                      type: string
                      maxLength: 64
                    zone:
                      description: Zone of the pod's node. Empty if unknown.
                      type: string
                      maxLength: 63
                  required:
                  - name
                  - id
                  - role
                  - lag
                maxItems: 32
                x-kubernetes-list-map-keys:
                - name
                - id
                x-kubernetes-list-type: map
              ready:
                description: Number of ready voters and of desired ones, such as 2/3.
                type: string
                maxLength: 16
              replicas:
                description: Number of pods, for kubectl scale.
                type: integer
                format: int32
                minimum: 0
              selector:
                description: Label selector of the pods, for kubectl scale and autoscalers.
                type: string
                maxLength: 512
              pairs:
                description: Number of trading pairs.
                type: integer
                format: int32
                minimum: 0
              storageSize:
                description: Size of the members' largest volume claim. storage.size can be reduced to this value.
                type: string
                maxLength: 32
              historySize:
                description: Size of the history's volume claim. history.size can be reduced to this value.
                type: string
                maxLength: 32
              version:
                description: Version of the matching rules in force.
                type: integer
                format: int32
                minimum: 0
              incarnation:
                description: Identity of the group's history. The recovery of a lost majority starts a new incarnation.
                type: string
                maxLength: 32
                pattern: ^[0-9a-f]{32}$
              archivePublicKey:
                description: 'Public key that verifies the archive. Keep it outside of the cluster: a restore and a standby
                  need it.'
                type: string
                maxLength: 64
              demotionToken:
                description: Token of the demotion that spec.demoted has asked for. Give it to the standby as bootstrap.standby.token.
                type: string
                maxLength: 64
              failedTemplate:
                description: Hash of a pod template that was rolled back. It is not applied again until the spec changes.
                type: string
                maxLength: 128
        required:
        - spec
        x-kubernetes-validations:
        - rule: size(self.metadata.name) <= 40 && self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
          message: metadata.name must be at most 40 lower-case letters, digits and '-', starting with a letter and not ending
            with '-'
        - rule: (has(oldSelf.status) && has(oldSelf.status.incarnation)) || has(self.spec.bootstrap) || !has(oldSelf.spec.bootstrap)
          message: bootstrap cannot be removed before the restore or promotion is complete; the group would start empty
          fieldPath: .spec.bootstrap
          reason: FieldValueForbidden
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.incarnation)) || !has(self.spec.bootstrap) || !has(self.spec.bootstrap.restore)
            || !has(oldSelf.spec.bootstrap) || self.spec.bootstrap == oldSelf.spec.bootstrap'
          message: the restore is complete; to restore another state, create another group
          fieldPath: .spec.bootstrap
          reason: FieldValueForbidden
        - rule: '!has(self.spec.bootstrap) || !has(self.spec.bootstrap.standby) || self.spec.bootstrap.standby.promote ||
            !has(oldSelf.spec.bootstrap) || !has(oldSelf.spec.bootstrap.standby) || !oldSelf.spec.bootstrap.standby.promote
            || (has(oldSelf.status) && has(oldSelf.status.conditions) && oldSelf.status.conditions.exists(c, c.type == ''Promoted''
            && c.reason == ''PromotionRefused''))'
          message: a promotion cannot be undone unless the condition Promoted has the reason PromotionRefused
          fieldPath: .spec.bootstrap.standby.promote
          reason: FieldValueForbidden
        - rule: '!has(self.spec.storage) || !has(oldSelf.spec.storage) || !has(oldSelf.status) || !has(oldSelf.status.storageSize)
            || !(isQuantity(string(self.spec.storage.size)) && isQuantity(string(oldSelf.spec.storage.size)) && isQuantity(oldSelf.status.storageSize))
            || quantity(string(self.spec.storage.size)).compareTo(quantity(string(oldSelf.spec.storage.size))) >= 0 || quantity(string(self.spec.storage.size)).compareTo(quantity(oldSelf.status.storageSize))
            >= 0'
          message: storage.size cannot be reduced below status.storageSize, because a volume cannot shrink
          fieldPath: .spec.storage.size
          reason: FieldValueForbidden
        - rule: '!has(self.spec.history) || !has(oldSelf.spec.history) || !has(oldSelf.status) || !has(oldSelf.status.historySize)
            || !(isQuantity(string(self.spec.history.size)) && isQuantity(string(oldSelf.spec.history.size)) && isQuantity(oldSelf.status.historySize))
            || quantity(string(self.spec.history.size)).compareTo(quantity(string(oldSelf.spec.history.size))) >= 0 || quantity(string(self.spec.history.size)).compareTo(quantity(oldSelf.status.historySize))
            >= 0'
          message: history.size cannot be reduced below status.historySize, because a volume cannot shrink
          fieldPath: .spec.history.size
          reason: FieldValueForbidden

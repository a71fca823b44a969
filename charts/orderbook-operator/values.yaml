# Image of the operator, and by default of the nodes.
image:
  repository: orderbook
  tag: ""             # default: the version of the chart's application
  digest: ""          # optional, as sha256:...; takes precedence over the tag
  pullPolicy: IfNotPresent
  pullSecrets: []

# Namespaces whose groups the operator manages. They must exist. By default it manages all namespaces; its permissions for
# Secrets and workloads are then limited to namespaces that have groups.
namespaces: []

# Optional settings that groups are allowed to use in their specs. The operator creates the pods, so without these lists a
# user who may only create an OrderBookGroup could run any program, or read Secrets through an admission webhook. `*`
# matches any text, and ["*"] allows everything. docs/platform/kubernetes.md explains each list.
allow:
  images: []              # repositories or single images; image.repository is always allowed
  env: []                 # names of environment variables
  podLabels: []           # keys
  podAnnotations: []      # keys
  tolerations: []         # keys of taints
  priorityClasses: []     # names
  serviceAnnotations: []  # keys, for example service.beta.kubernetes.io/*

crds:
  # Install and upgrade the custom resource definition. It is kept when the release is uninstalled. If another
  # release has installed the same definition, this release uses it.
  install: true

rbac:
  # Create the permissions of the operator. They also make Helm reject a second operator for the same namespaces.
  create: true
  # Allow the operator to read nodes and persistentvolumes. It uses them to show the zones of the members, and to detect
  # members whose volume belongs to a lost node.
  nodes: true

serviceAccount:
  create: true
  name: ""            # default: derived from the name of the release
  annotations: {}

# Only one replica is active. With 2, the other one takes over within seconds.
replicas: 1

# Used with more than one replica.
podDisruptionBudget:
  enabled: true

# A NetworkPolicy for the operator. It allows all outgoing traffic, and access to the metrics port from `metricsFrom`.
networkPolicy:
  enabled: false
  metricsFrom: []     # NetworkPolicyPeers; by default none

resources:
  requests: {cpu: 50m, memory: 128Mi}
  limits: {memory: 384Mi}

log: json             # json or human
priorityClassName: ""
nodeSelector: {}
tolerations: []
affinity: {}
labels: {}            # additional labels of all objects of the chart, including pods
podLabels: {}
podAnnotations: {}
extraEnv: []          # additional environment variables of the operator

metrics:
  service: true       # a Service for port 9465
  serviceMonitor:
    enabled: false    # requires the CRDs of the Prometheus operator
    interval: 30s
    labels: {}

# ConfigMaps with the dashboards, for the sidecar of Grafana.
dashboards:
  enabled: false
  namespace: ""                               # default: the namespace of the release
  labels: {grafana_dashboard: "1"}            # the sidecar selects ConfigMaps by this label
  annotations: {grafana_folder: Order books}  # the folder in Grafana; needs the sidecar's folderAnnotation

# A PrometheusRule with recording rules and alerts. It requires the CRDs of the Prometheus operator. Without them, load
# files/rules/*.yaml of this chart into Prometheus.
alerts:
  enabled: false
  labels: {}                  # your Prometheus selects the rules by these labels
  runbooks: docs/platform/runbooks.md  # URL of this file; alerts link to its sections

test:
  timeoutSeconds: 180 # for `helm test`, which matches orders in a temporary group

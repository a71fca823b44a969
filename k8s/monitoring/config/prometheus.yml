# The targets of the Prometheus of `make kind`. The dashboards and alerts need the labels job, namespace, pod and group.
global: {scrape_interval: 5s, evaluation_interval: 15s}
rule_files: [/rules/groups.yaml, /rules/operator.yaml]
scrape_configs:

# Prometheus finds the members as they find each other: through the DNS records of the group's headless Service. So it
# needs no permissions, and follows the group when it is scaled. For another group, add its name to the list.
- job_name: orderbook
  dns_sd_configs:
  - refresh_interval: 5s
    names:
    - _probes._tcp.eth-peers.trading.svc.cluster.local
  relabel_configs:  # an address is POD.GROUP-peers.NAMESPACE.svc.cluster.local:PORT
  - {source_labels: [__address__], regex: &address '([^.]+)\.([^.]+)-peers\.([^.]+)\..*', target_label: pod, replacement: $1}
  - {source_labels: [__address__], regex: *address, target_label: group, replacement: $2}
  - {source_labels: [__address__], regex: *address, target_label: namespace, replacement: $3}

- job_name: orderbook-operator
  static_configs:
  - targets: ["orderbook-operator-metrics.orderbook-system.svc:9465"]
    labels: {namespace: orderbook-system, pod: orderbook-operator}

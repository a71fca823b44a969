# Prometheus on Kubernetes, without the Prometheus operator. The jobs find the pods of all groups, of their add-ons and
# of the operator. They set the labels that the dashboards and alerts need: job, namespace, pod and group.
global: {scrape_interval: 5s, evaluation_interval: 15s}
rule_files: [/rules/groups.yaml, /rules/operator.yaml]
scrape_configs:
- job_name: orderbook
  kubernetes_sd_configs: [{role: pod}]
  relabel_configs:
  - {source_labels: [__meta_kubernetes_pod_label_app_kubernetes_io_name], regex: orderbook, action: keep}
  - {source_labels: [__meta_kubernetes_pod_container_port_name], regex: probes, action: keep}
  - {source_labels: [__meta_kubernetes_namespace], target_label: namespace}
  - {source_labels: [__meta_kubernetes_pod_name], target_label: pod}
  - {source_labels: [__meta_kubernetes_pod_label_orderbook_dev_group], target_label: group}
- job_name: orderbook-addon
  kubernetes_sd_configs: [{role: pod}]
  relabel_configs:
  - {source_labels: [__meta_kubernetes_pod_label_app_kubernetes_io_name], regex: orderbook-addon, action: keep}
  - {source_labels: [__meta_kubernetes_pod_container_port_name], regex: probes, action: keep}
  - {source_labels: [__meta_kubernetes_namespace], target_label: namespace}
  - {source_labels: [__meta_kubernetes_pod_name], target_label: pod}
  - {source_labels: [__meta_kubernetes_pod_label_app_kubernetes_io_instance], target_label: group}
  - {source_labels: [__meta_kubernetes_pod_label_app_kubernetes_io_component], target_label: job, replacement: orderbook-$1}
- job_name: orderbook-operator
  kubernetes_sd_configs: [{role: pod}]
  relabel_configs:
  - {source_labels: [__meta_kubernetes_pod_label_app_kubernetes_io_name], regex: orderbook-operator, action: keep}
  - {source_labels: [__meta_kubernetes_pod_container_port_name], regex: metrics, action: keep}
  - {source_labels: [__meta_kubernetes_namespace], target_label: namespace}
  - {source_labels: [__meta_kubernetes_pod_name], target_label: pod}

# The cluster of `make kind`, with three workers in different zones: kind create cluster --config kind-config.yaml
# Three node ports are available on 127.0.0.1 of this machine, under the same numbers. For example, a group with
# `service: {type: NodePort, nodePort: 30443}` answers at https://127.0.0.1:30443.
kind: Cluster
apiVersion: kind.x-k8s.io/v1alpha4
name: orderbook
nodes:
- role: control-plane
  extraPortMappings:
  - {containerPort: 30443, hostPort: 30443, listenAddress: 127.0.0.1}  # the group, with its trading page
  - {containerPort: 30300, hostPort: 30300, listenAddress: 127.0.0.1}  # Grafana
  - {containerPort: 30900, hostPort: 30900, listenAddress: 127.0.0.1}  # Prometheus
- role: worker
  labels: {topology.kubernetes.io/zone: zone-a}
- role: worker
  labels: {topology.kubernetes.io/zone: zone-b}
- role: worker
  labels: {topology.kubernetes.io/zone: zone-c}

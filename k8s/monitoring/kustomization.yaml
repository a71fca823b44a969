# Prometheus with the chart's alert rules, and Grafana with its dashboards, for trying things out. They have no login,
# and lose their data with their pods. docs/platform/observability.md describes monitoring in production.
#
#   kubectl kustomize --load-restrictor LoadRestrictionsNone k8s/monitoring | kubectl apply --server-side -f -
#
# The first option allows the files of the chart, which are outside of this folder. The second one is needed because
# the dashboards are too large for the annotation of a client-side apply.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: orderbook-monitoring
resources:
- namespace.yaml
- prometheus.yaml
- grafana.yaml
configMapGenerator:
- name: prometheus
  files: [config/prometheus.yml]
- name: rules
  files:
  - ../../charts/orderbook-operator/files/rules/groups.yaml
  - ../../charts/orderbook-operator/files/rules/operator.yaml
- name: grafana
  envs: [config/grafana.env]
- name: grafana-datasources
  files: [config/datasources.yaml]
- name: grafana-providers
  files: [config/providers.yaml]
- name: dashboards
  files:
  - ../../charts/orderbook-operator/files/dashboards/orderbook-operator.json
  - ../../charts/orderbook-operator/files/dashboards/orderbook-overview.json
  - ../../charts/orderbook-operator/files/dashboards/orderbook-replication.json
  - ../../charts/orderbook-operator/files/dashboards/orderbook-streams.json
  - ../../charts/orderbook-operator/files/dashboards/orderbook-trading.json

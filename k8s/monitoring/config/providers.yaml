# The folder from which Grafana loads the dashboards. compose.yaml uses this file too.
apiVersion: 1
providers:
- {name: orderbook, folder: Order books, options: {path: /dashboards}}

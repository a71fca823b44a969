apiVersion: apps/v1
kind: Deployment
metadata:
  name: grafana
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: grafana}
  template:
    metadata:
      labels: {app.kubernetes.io/name: grafana}
    spec:
      automountServiceAccountToken: false
      containers:
      - name: grafana
        image: grafana/grafana:12.1.0
        envFrom: [{configMapRef: {name: grafana}}]
        ports: [{name: http, containerPort: 3000}]
        readinessProbe: {httpGet: {path: /api/health, port: http}, periodSeconds: 5}
        volumeMounts:
        - {name: datasources, mountPath: /etc/grafana/provisioning/datasources}
        - {name: providers, mountPath: /etc/grafana/provisioning/dashboards}
        - {name: dashboards, mountPath: /dashboards}
      volumes:
      - {name: datasources, configMap: {name: grafana-datasources}}
      - {name: providers, configMap: {name: grafana-providers}}
      - {name: dashboards, configMap: {name: dashboards}}
---
apiVersion: v1
kind: Service
metadata:
  name: grafana
spec:
  type: NodePort
  selector: {app.kubernetes.io/name: grafana}
  ports: [{port: 3000, targetPort: http, nodePort: 30300}]

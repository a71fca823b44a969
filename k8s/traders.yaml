# Simulated traders for the group of orderbook.yaml, and the example of a program that trades from a pod. For a program
# of your own, change the image and the command. `Client()` finds the group through the same three variables.
#
# The pod runs in the namespace of the group, and needs a token in a Secret. The token has the role trader, so the
# program can trade only under its own name. The simulated traders share this name.
#
#   kubectl create secret generic traders-token -n trading \
#     --from-literal=token="$(kubectl orderbook token eth -n trading --subject traders --role trader --ttl 30d)"
#   kubectl apply -n trading -f traders.yaml
#
# Replace the token in the Secret before it expires. The program reads the file again for each connection.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: traders
spec:
  replicas: 1
  strategy: {type: Recreate}  # two copies of a trading program would place each order twice
  selector:
    matchLabels: {app.kubernetes.io/name: traders}
  template:
    metadata:
      labels: {app.kubernetes.io/name: traders}
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        seccompProfile: {type: RuntimeDefault}
      containers:
      - name: traders
        image: orderbook:dev
        command: [orderbook, population]
        env:
        - {name: ORDERBOOK_NODES, value: "https://eth:8443"}  # the Service of the group, which selects its ready nodes
        - {name: ORDERBOOK_CA, value: /etc/orderbook/ca.crt}
        - {name: ORDERBOOK_TOKEN_FILE, value: /etc/orderbook/token}
        volumeMounts:
        - {name: orderbook, mountPath: /etc/orderbook, readOnly: true}
        resources:
          requests: {cpu: 50m, memory: 128Mi}
          limits: {memory: 256Mi}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
      volumes:
      - name: orderbook
        projected:
          sources:
          - secret: {name: eth-credentials, items: [{key: ca.crt, path: ca.crt}]}  # its other keys are for the nodes
          - secret: {name: traders-token}

---
# Source: orderbook-operator/templates/serviceaccount.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: orderbook-operator
  namespace: orderbook-system
  labels:
    app.kubernetes.io/name: orderbook-operator
    app.kubernetes.io/instance: orderbook-operator
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: orderbook-operator-0.0.0
automountServiceAccountToken: false
---
# Source: orderbook-operator/templates/rbac.yaml
# Permissions in all namespaces: watch groups and their objects, and update the status of groups. The name is fixed, so
# that Helm rejects a second operator for all namespaces.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: orderbook-operator
  labels:
    app.kubernetes.io/name: orderbook-operator
    app.kubernetes.io/instance: orderbook-operator
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: orderbook-operator-0.0.0
rules:
- apiGroups: [orderbook.dev]
  resources: [orderbookgroups]
  verbs: [get, list, watch, patch]
- apiGroups: [orderbook.dev]
  resources: [orderbookgroups/status]
  verbs: [patch]
- apiGroups: [""]
  resources: [pods, services, persistentvolumeclaims]
  verbs: [list, watch]
- apiGroups: [""]
  resources: [serviceaccounts]
  verbs: [get, list, watch]
- apiGroups: [apps]
  resources: [statefulsets, deployments]
  verbs: [list, watch]
- apiGroups: [policy]
  resources: [poddisruptionbudgets]
  verbs: [list, watch]
- apiGroups: [networking.k8s.io]
  resources: [networkpolicies]
  verbs: [list, watch]
# In namespaces that have groups, the operator binds the role below to itself, with a RoleBinding of this name.
- apiGroups: [rbac.authorization.k8s.io]
  resources: [rolebindings]
  resourceNames: [orderbook-operator]
  verbs: [get, create, patch, delete]
- apiGroups: [rbac.authorization.k8s.io]
  resources: [clusterroles]
  resourceNames: [orderbook-operator-namespace]
  verbs: [bind]
---
# Source: orderbook-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: orderbook-operator-namespace
  labels:
    app.kubernetes.io/name: orderbook-operator
    app.kubernetes.io/instance: orderbook-operator
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: orderbook-operator-0.0.0
rules:
- apiGroups: [orderbook.dev]
  resources: [orderbookgroups]
  verbs: [get, list, watch, patch]
- apiGroups: [orderbook.dev]
  resources: [orderbookgroups/status]
  verbs: [patch]
- apiGroups: [orderbook.dev]
  resources: [orderbookgroups/finalizers]
  verbs: [update]
- apiGroups: [""]
  resources: [services, serviceaccounts]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [apps]
  resources: [statefulsets, deployments]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [apps]
  resources: [controllerrevisions]
  verbs: [list]
- apiGroups: [policy]
  resources: [poddisruptionbudgets]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [networking.k8s.io]
  resources: [networkpolicies]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [monitoring.coreos.com]
  resources: [servicemonitors]
  verbs: [get, list, create, patch, delete]
- apiGroups: [""]
  resources: [pods]
  verbs: [list, watch, delete]
- apiGroups: [""]
  resources: [pods/eviction]
  verbs: [create]
- apiGroups: [""]
  resources: [persistentvolumeclaims]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [""]
  resources: [secrets]
  verbs: [get, create, update, delete]
- apiGroups: [""]
  resources: [events]
  verbs: [get, list, create, patch]
---
# Source: orderbook-operator/templates/rbac.yaml
# Users who may edit or view a namespace may edit or view its groups.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: orderbook-groups-edit
  labels:
    app.kubernetes.io/name: orderbook-operator
    app.kubernetes.io/instance: orderbook-operator
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: orderbook-operator-0.0.0
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
rules:
- apiGroups: [orderbook.dev]
  resources: [orderbookgroups, orderbookgroups/scale]
  verbs: [get, list, watch, create, update, patch, delete, deletecollection]
---
# Source: orderbook-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: orderbook-groups-view
  labels:
    app.kubernetes.io/name: orderbook-operator
    app.kubernetes.io/instance: orderbook-operator
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: orderbook-operator-0.0.0
    rbac.authorization.k8s.io/aggregate-to-view: "true"
rules:
- apiGroups: [orderbook.dev]
  resources: [orderbookgroups]
  verbs: [get, list, watch]
---
# Source: orderbook-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: orderbook-operator-orderbook-system-nodes
  labels:
    app.kubernetes.io/name: orderbook-operator
    app.kubernetes.io/instance: orderbook-operator
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: orderbook-operator-0.0.0
rules:
- apiGroups: [""]
  resources: [nodes, persistentvolumes]
  verbs: [get]
---
# Source: orderbook-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: orderbook-operator
  labels:
    app.kubernetes.io/name: orderbook-operator
    app.kubernetes.io/instance: orderbook-operator
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: orderbook-operator-0.0.0
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: orderbook-operator}
subjects:
- {kind: ServiceAccount, name: orderbook-operator, namespace: orderbook-system}
---
# Source: orderbook-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: orderbook-operator-orderbook-system-nodes
  labels:
    app.kubernetes.io/name: orderbook-operator
    app.kubernetes.io/instance: orderbook-operator
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: orderbook-operator-0.0.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: orderbook-operator-orderbook-system-nodes
subjects:
- {kind: ServiceAccount, name: orderbook-operator, namespace: orderbook-system}
---
# Source: orderbook-operator/templates/rbac.yaml
# The Lease that makes one replica the active one.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: orderbook-operator-lease
  namespace: orderbook-system
  labels:
    app.kubernetes.io/name: orderbook-operator
    app.kubernetes.io/instance: orderbook-operator
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: orderbook-operator-0.0.0
rules:
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [create]
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: [orderbook-operator]
  verbs: [get, update]
---
# Source: orderbook-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: orderbook-operator-lease
  namespace: orderbook-system
  labels:
    app.kubernetes.io/name: orderbook-operator
    app.kubernetes.io/instance: orderbook-operator
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: orderbook-operator-0.0.0
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: orderbook-operator-lease}
subjects:
- {kind: ServiceAccount, name: orderbook-operator, namespace: orderbook-system}
---
# Source: orderbook-operator/templates/metrics.yaml
apiVersion: v1
kind: Service
metadata:
  name: orderbook-operator-metrics
  namespace: orderbook-system
  labels:
    app.kubernetes.io/name: orderbook-operator
    app.kubernetes.io/instance: orderbook-operator
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: orderbook-operator-0.0.0
spec:
  selector:
    app.kubernetes.io/name: orderbook-operator
    app.kubernetes.io/instance: orderbook-operator
    app.kubernetes.io/component: operator
  ports:
  - {name: metrics, port: 9465, targetPort: metrics}
---
# Source: orderbook-operator/templates/deployment.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: orderbook-operator
  namespace: orderbook-system
  labels:
    app.kubernetes.io/name: orderbook-operator
    app.kubernetes.io/instance: orderbook-operator
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: orderbook-operator-0.0.0
spec:
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: orderbook-operator
      app.kubernetes.io/instance: orderbook-operator
      app.kubernetes.io/component: operator
  template:
    metadata:
      labels:
        app.kubernetes.io/name: orderbook-operator
        app.kubernetes.io/instance: orderbook-operator
        app.kubernetes.io/component: operator
      annotations:
        kubectl.kubernetes.io/default-container: operator
    spec:
      serviceAccountName: orderbook-operator
      automountServiceAccountToken: true
      enableServiceLinks: false
      terminationGracePeriodSeconds: 15
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        seccompProfile: {type: RuntimeDefault}
      containers:
      - name: operator
        image: "orderbook:dev"
        imagePullPolicy: IfNotPresent
        command: [orderbook-operator]
        args:
        - --lease=orderbook-operator
        - --log=json
        - --service-account=orderbook-operator
        env:
        - name: ORDERBOOK_IMAGE
          value: "orderbook:dev"
        - name: ORDERBOOK_OPERATOR_NAMESPACE
          valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
        - name: ORDERBOOK_OPERATOR_ALLOW
          value: "{\"env\":[],\"images\":[],\"podAnnotations\":[],\"podLabels\":[],\"priorityClasses\":[],\"serviceAnnotations\":[],\"tolerations\":[]}"
        ports:
        - {name: metrics, containerPort: 9465}
        startupProbe:
          httpGet: {path: /livez, port: metrics}
          periodSeconds: 2
          timeoutSeconds: 3
          failureThreshold: 60
        livenessProbe:
          httpGet: {path: /livez, port: metrics}
          periodSeconds: 20
          timeoutSeconds: 5
        readinessProbe:
          httpGet: {path: /readyz, port: metrics}
          periodSeconds: 5
          timeoutSeconds: 3
        resources:
          limits:
            memory: 384Mi
          requests:
            cpu: 50m
            memory: 128Mi
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}

{{- if .Values.rbac.create }}
{{- $name := include "orderbook-operator.fullname" . }}
{{- $account := include "orderbook-operator.serviceAccountName" . }}
{{- if .Values.namespaces }}
{{- range .Values.namespaces }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: orderbook-operator
  namespace: {{ . }}
  labels: {{- include "orderbook-operator.labels" $ | nindent 4 }}
rules:
{{ include "orderbook-operator.rules" $ }}
---
# A cluster-wide operator skips namespaces that have this binding, because another operator manages them.
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: orderbook-operator
  namespace: {{ . }}
  labels: {{- include "orderbook-operator.labels" $ | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: orderbook-operator}
subjects:
- {kind: ServiceAccount, name: {{ $account }}, namespace: {{ $.Release.Namespace }}}
{{- end }}
{{- else }}
# Permissions in all namespaces: watch groups and their objects, and update the status of groups. The name is fixed, so
# that Helm rejects a second operator for all namespaces.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: orderbook-operator
  labels: {{- include "orderbook-operator.labels" . | nindent 4 }}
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
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: orderbook-operator
  labels: {{- include "orderbook-operator.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: orderbook-operator}
subjects:
- {kind: ServiceAccount, name: {{ $account }}, namespace: {{ .Release.Namespace }}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: orderbook-operator-namespace
  labels: {{- include "orderbook-operator.labels" . | nindent 4 }}
rules:
{{ include "orderbook-operator.rules" . }}
---
# Users who may edit or view a namespace may edit or view its groups.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: orderbook-groups-edit
  labels:
    {{- include "orderbook-operator.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
rules:
- apiGroups: [orderbook.dev]
  resources: [orderbookgroups, orderbookgroups/scale]
  verbs: [get, list, watch, create, update, patch, delete, deletecollection]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: orderbook-groups-view
  labels:
    {{- include "orderbook-operator.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-view: "true"
rules:
- apiGroups: [orderbook.dev]
  resources: [orderbookgroups]
  verbs: [get, list, watch]
{{- end }}
---
# The Lease that makes one replica the active one.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}-lease
  namespace: {{ .Release.Namespace }}
  labels: {{- include "orderbook-operator.labels" . | nindent 4 }}
rules:
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [create]
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: [{{ $name }}]
  verbs: [get, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}-lease
  namespace: {{ .Release.Namespace }}
  labels: {{- include "orderbook-operator.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-lease}
subjects:
- {kind: ServiceAccount, name: {{ $account }}, namespace: {{ .Release.Namespace }}}
{{- if .Values.rbac.nodes }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}-{{ .Release.Namespace }}-nodes
  labels: {{- include "orderbook-operator.labels" . | nindent 4 }}
rules:
- apiGroups: [""]
  resources: [nodes, persistentvolumes]
  verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}-{{ .Release.Namespace }}-nodes
  labels: {{- include "orderbook-operator.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $name }}-{{ .Release.Namespace }}-nodes
subjects:
- {kind: ServiceAccount, name: {{ $account }}, namespace: {{ .Release.Namespace }}}
{{- end }}
{{- end }}

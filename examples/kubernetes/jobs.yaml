# Three members of the job queue. They need the Secret "jobs"; see docs/library/kubernetes.md.
apiVersion: v1
kind: Service
metadata:
  name: jobs-peers
spec:
  clusterIP: None
  publishNotReadyAddresses: true  # a member becomes ready only after it has found the others
  selector: {app: jobs}
  ports:
    - {name: peers, port: 7400}  # ServiceLookup reads the SRV records of the port with this name
---
apiVersion: v1
kind: Service
metadata:
  name: jobs
spec:
  selector: {app: jobs}
  ports:
    - {name: http, port: 8080}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: jobs
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: jobs}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: jobs
spec:
  replicas: 3
  serviceName: jobs-peers
  podManagementPolicy: Parallel  # otherwise the second pod would wait for the first, which needs a majority
  selector:
    matchLabels: {app: jobs}
  template:
    metadata:
      labels: {app: jobs}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "9464"
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        fsGroup: 10001
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway  # in production: DoNotSchedule
          labelSelector:
            matchLabels: {app: jobs}
      containers:
        - name: jobs
          image: jobs:1
          imagePullPolicy: IfNotPresent
          env:
            - name: JOBS_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: JOBS_SERVICE
              value: jobs-peers.$(NAMESPACE).svc.cluster.local
            - name: JOBS_KEY
              valueFrom: {secretKeyRef: {name: jobs, key: key}}
            - name: JOBS_INCARNATION  # set after a recovery
              valueFrom: {secretKeyRef: {name: jobs, key: incarnation, optional: true}}
          ports:
            - {name: peers, containerPort: 7400}
            - {name: http, containerPort: 8080}
            - {name: probes, containerPort: 9464}
          startupProbe:  # the port opens when the member has read its directory
            httpGet: {path: /livez, port: probes}
            periodSeconds: 2
            failureThreshold: 150
          livenessProbe:
            httpGet: {path: /livez, port: probes}
            periodSeconds: 5
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /readyz, port: probes}
            periodSeconds: 2
            timeoutSeconds: 2
          resources:
            requests: {cpu: 100m, memory: 128Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 1Gi}

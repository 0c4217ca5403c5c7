# Three nodes with TLS and logins, for Kubernetes 1.31 or later. They need the Secret ddb-key; see docs/containers.md.
apiVersion: v1
kind: Service
metadata:
  name: ddb
spec:
  selector: {app: ddb}
  ports: [{name: https, port: 8080}]
---
apiVersion: v1
kind: Service
metadata:
  name: ddb-nodes
spec:
  clusterIP: None
  # A node only becomes ready once the others can reach it.
  publishNotReadyAddresses: true
  selector: {app: ddb}
  ports: [{name: https, port: 8080}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: ddb
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: ddb}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: ddb
spec:
  serviceName: ddb-nodes
  replicas: 3
  # Pod ddb-1 is node 1.
  ordinals: {start: 1}
  # No node of a new cluster is ready until all of them run.
  podManagementPolicy: Parallel
  # Name servers cache the old address of a pod, usually for up to 30 seconds.
  minReadySeconds: 30
  selector:
    matchLabels: {app: ddb}
  template:
    metadata:
      labels: {app: ddb}
    spec:
      terminationGracePeriodSeconds: 100
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app: ddb}
      containers:
        - name: ddb
          # Replace this with the name under which you have pushed the image.
          image: localhost/ddb
          imagePullPolicy: IfNotPresent
          # Further settings, such as DDB_SLOW_MS.
          envFrom: [{configMapRef: {name: ddb-settings, optional: true}}]
          env:
            - name: DDB_NODES
              value: https://ddb-1.ddb-nodes:8080,https://ddb-2.ddb-nodes:8080,https://ddb-3.ddb-nodes:8080
            - name: DDB_NODE_ID
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['apps.kubernetes.io/pod-index']
            - name: DDB_DRAIN_MS
              value: "10000"
          ports: [{name: https, containerPort: 8080}]
          # Opening a large data directory takes time.
          startupProbe:
            httpGet: {scheme: HTTPS, port: https, path: /livez}
            periodSeconds: 2
            failureThreshold: 900
          livenessProbe:
            httpGet: {scheme: HTTPS, port: https, path: /livez}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 6
            # A frozen node does not react to SIGTERM, and its clients wait until it is killed.
            terminationGracePeriodSeconds: 5
          readinessProbe:
            httpGet: {scheme: HTTPS, port: https, path: "/readyz?for=reads"}
            periodSeconds: 2
            timeoutSeconds: 2
            # Three failures take longer than an election, during which no node passes.
            failureThreshold: 3
          resources:
            requests: {cpu: 500m, memory: 1Gi}
            limits: {memory: 1Gi}
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/ddb}
            - {name: key, mountPath: /etc/ddb, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        # 288 is mode 0440. The default, 0644, would need DDB_ALLOW_READABLE_KEY=1.
        - name: key
          secret: {secretName: ddb-key, defaultMode: 288}
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}

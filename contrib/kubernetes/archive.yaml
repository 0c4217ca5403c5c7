# The archiver of the cluster in ddb.yaml; see docs/backup.md. It needs the Secret ddb-archive, with the keys
# DESTINATION, DDB_TOKEN, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: ddb-archive
spec:
  replicas: 1
  selector:
    matchLabels: {app: ddb-archive}
  template:
    metadata:
      labels: {app: ddb-archive}
    spec:
      terminationGracePeriodSeconds: 100
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: archiver
          # The same image as in ddb.yaml.
          image: localhost/ddb
          imagePullPolicy: IfNotPresent
          args: [archive, run, $(DESTINATION)]
          envFrom: [{secretRef: {name: ddb-archive}}]
          env:
            - name: DDB_ENDPOINTS
              value: https://ddb-1.ddb-nodes:8080,https://ddb-2.ddb-nodes:8080,https://ddb-3.ddb-nodes:8080
            - {name: DDB_CA, value: /etc/ddb/cluster.crt}
          resources:
            requests: {cpu: 100m, memory: 128Mi}
            limits: {memory: 128Mi}
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts: [{name: certificate, mountPath: /etc/ddb, readOnly: true}]
      volumes:
        # Only the certificate: the archiver must not have the cluster's key.
        - name: certificate
          secret: {secretName: ddb-key, items: [{key: cluster.crt, path: cluster.crt}]}

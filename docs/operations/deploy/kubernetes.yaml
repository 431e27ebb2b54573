# Three doozer nodes with an encrypted backup in S3. Set the image, and create the Secrets "doozer" and "doozer-backup"
# as docs/operations/containers.md describes. Then run: kubectl apply -f kubernetes.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: doozer
  labels: { app.kubernetes.io/name: doozer }
data:
  doozerd.yaml: |
    cluster: prod
    min-voters: 3
    backup-key: /run/secrets/doozer/backup-key
    backup-keep: 7d,30d
    # For etcd clients, at the port "etcd" of both Services:
    # etcd: ":2379"
---
# Gives each pod a name that outlives its IP address.
apiVersion: v1
kind: Service
metadata:
  name: doozer-peers
  labels: { app.kubernetes.io/name: doozer }
spec:
  clusterIP: None
  # A node is ready only once it has found the others.
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: doozer }
  ports:
    - { name: doozer, port: 8046, targetPort: doozer }
    - { name: etcd, port: 2379, targetPort: etcd }
---
# Routes clients to the nodes that are ready.
apiVersion: v1
kind: Service
metadata:
  name: doozer
  labels: { app.kubernetes.io/name: doozer }
spec:
  selector: { app.kubernetes.io/name: doozer }
  ports:
    - { name: doozer, port: 8046, targetPort: doozer }
    - { name: etcd, port: 2379, targetPort: etcd }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: doozer
  labels: { app.kubernetes.io/name: doozer }
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: doozer }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: doozer
  labels: { app.kubernetes.io/name: doozer }
spec:
  serviceName: doozer-peers
  replicas: 3
  # The first pod cannot become ready alone, so all must start together. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels: { app.kubernetes.io/name: doozer }
  template:
    metadata:
      labels: { app.kubernetes.io/name: doozer }
    spec:
      # On SIGTERM, a node transfers leadership and completes accepted requests within 9 seconds.
      terminationGracePeriodSeconds: 30
      automountServiceAccountToken: false
      enableServiceLinks: false
      affinity:
        podAntiAffinity:
          # Two voters on one machine would fail together. Remove this to try doozer on fewer than three machines.
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app.kubernetes.io/name: doozer }
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/name: doozer }
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: doozerd
          image: registry.example/doozer:0.12.0
          args: [--config, /etc/doozer/doozerd.yaml]
          envFrom:
            # DOOZERD_BACKUP, and the AWS_ variables for the store.
            - secretRef: { name: doozer-backup }
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef: { fieldPath: metadata.namespace }
            - name: PEERS
              value: doozer-peers.$(POD_NAMESPACE).svc
            - name: DOOZERD_ADVERTISE
              value: $(POD_NAME).$(PEERS)
            - name: DOOZERD_SEED
              value: doozer-0.$(PEERS),doozer-1.$(PEERS),doozer-2.$(PEERS)
            - name: DOOZERD_SECRET
              valueFrom:
                secretKeyRef: { name: doozer, key: secret }
            # For "kubectl exec doozer-0 -- doozer ...".
            - name: DOOZER_URI
              value: doozer:?ca=127.0.0.1&sk=$(DOOZERD_SECRET)
          ports:
            - { name: doozer, containerPort: 8046 }
            - { name: etcd, containerPort: 2379 }
          # /livez also succeeds while the node reads a large data directory.
          startupProbe:
            httpGet: { path: /livez, port: doozer }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 300
          # Never /readyz, which fails on every node while there is no leader.
          livenessProbe:
            httpGet: { path: /livez, port: doozer }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: "/readyz?exclude=values-damaged", port: doozer }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
          # The memory limit determines the quota. There is no CPU limit, because throttling delays heartbeats.
          resources:
            requests: { cpu: 500m, memory: 2Gi }
            limits: { memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: config, mountPath: /etc/doozer, readOnly: true }
            - { name: secrets, mountPath: /run/secrets/doozer, readOnly: true }
      volumes:
        - name: config
          configMap: { name: doozer }
        - name: secrets
          secret: { secretName: doozer }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }

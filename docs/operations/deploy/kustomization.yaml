# Makes kubernetes.yaml take its options from the file that "doozer init" writes, as docs/operations/containers.md
# describes. Put both files beside prod.yaml, and run: kubectl apply -k .
resources: [kubernetes.yaml]
secretGenerator:
  # The Secret's name has a hash of the file, so a change restarts the pods one at a time.
  - name: doozer
    files: [doozerd.yaml=prod.yaml]
patches:
  - patch: |
      apiVersion: v1
      kind: ConfigMap
      metadata: { name: doozer }
      $patch: delete
  - patch: |
      apiVersion: apps/v1
      kind: StatefulSet
      metadata: { name: doozer }
      spec:
        template:
          spec:
            containers:
              - name: doozerd
                args: [--config, /run/secrets/doozer/doozerd.yaml]
                envFrom:
                  # The AWS_ variables for the store.
                  - secretRef: { name: doozer-backup, optional: true }
                env:
                  - { name: POD_NAME }
                  - { name: POD_NAMESPACE }
                  - { name: PEERS }
                  # Adds the names of the Service to each certificate.
                  - name: DOOZERD_ALLOW_HOST
                    value: doozer,doozer.$(POD_NAMESPACE),doozer.$(POD_NAMESPACE).svc,doozer.$(POD_NAMESPACE).svc.cluster.local
                  - { name: DOOZERD_SEED, $patch: delete }
                  - { name: DOOZERD_SECRET, $patch: delete }
                  - { name: DOOZER_URI, $patch: delete }
                startupProbe: { httpGet: { scheme: HTTPS } }
                livenessProbe: { httpGet: { scheme: HTTPS } }
                readinessProbe: { httpGet: { scheme: HTTPS } }
                volumeMounts:
                  - { mountPath: /etc/doozer, $patch: delete }
            volumes:
              - { name: config, $patch: delete }

# head -c 32 /dev/urandom | kubectl create secret generic lockd --from-file=key=/dev/stdin
apiVersion: v1
kind: Service
metadata: { name: lockd-peers }
spec:
  clusterIP: None
  # No instance is ready before it has found the others.
  publishNotReadyAddresses: true
  selector: { app: lockd }
  ports: [{ name: ring, port: 7400, protocol: UDP }]
---
apiVersion: v1
kind: Service
metadata: { name: lockd }
spec:
  selector: { app: lockd }
  ports: [{ name: http, port: 8000 }]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: lockd }
spec:
  maxUnavailable: 1
  selector: { matchLabels: { app: lockd } }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: lockd }
spec:
  serviceName: lockd-peers
  replicas: 3
  ordinals: { start: 1 }
  # The first start needs all instances.
  podManagementPolicy: Parallel
  selector: { matchLabels: { app: lockd } }
  template:
    metadata: { labels: { app: lockd } }
    spec:
      enableServiceLinks: false
      # With the container's settings below, this meets the pod security standard "restricted".
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        seccompProfile: { type: RuntimeDefault }
        # Pings tell a dead host from a paused process.
        sysctls: [{ name: net.ipv4.ping_group_range, value: "10001 10001" }]
      containers:
        - name: lockd
          image: lockd
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          env:
            - name: LOCKD_ID
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" } }
            - name: LOCKD_PEERS
              value: 1=lockd-1.lockd-peers:7400,2=lockd-2.lockd-peers:7400,3=lockd-3.lockd-peers:7400
            - { name: LOCKD_ADDRESS, value: "lockd-$(LOCKD_ID).lockd-peers:7400" }
            # docs/embedding/deploying.md says how to found the cluster.
            - { name: LOCKD_BOOTSTRAP_ON_REQUEST, value: "yes" }
            - { name: LOCKD_KEY, value: /etc/lockd/key }
          readinessProbe: { httpGet: { path: /ready, port: 8000 } }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: key, mountPath: /etc/lockd, readOnly: true }
      volumes: [{ name: key, secret: { secretName: lockd } }]
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } }

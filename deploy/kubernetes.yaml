# A cluster of three pods. It needs the secret "shardkv". See docs/containers.md.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: shardkv
spec:
  replicas: 3
  serviceName: shardkv-peers
  podManagementPolicy: Parallel # no pod is ready before a majority runs
  # RollingUpdate ignores the disruption budget, and would stop a pod while another is down.
  # After a change of the template, run kubernetes-update.sh.
  updateStrategy: {type: OnDelete, rollingUpdate: null}
  minReadySeconds: 30 # an update goes on once the new pod has stayed ready for so long
  selector:
    matchLabels: {app.kubernetes.io/name: shardkv}
  template:
    metadata:
      labels: {app.kubernetes.io/name: shardkv}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 15
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity: # two voters on one machine would fail together
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: shardkv}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: shardkv}
      containers:
        - name: shardkv
          image: shardkv # replace with the name that you pushed the image under
          imagePullPolicy: IfNotPresent
          env:
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: SHARDKV_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: SHARDKV_ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            - name: SHARDKV_CLIENT_PASSWORD
              valueFrom: {secretKeyRef: {name: shardkv, key: password}}
            - {name: SHARDKV_PASSWORD, value: $(SHARDKV_CLIENT_PASSWORD)} # for kubectl exec
            - {name: TMPDIR, value: /data} # for a resumed restore; an emptyDir would hinder kubectl drain
            - {name: SHARDKV_MEMORY_TOTAL, value: 2GiB} # as the limit below
            - {name: SHARDKV_ROLES_AUTO, value: "true"}
            - {name: SHARDKV_CLUSTER_CTRLER_REPLICAS, value: "3"}
            - {name: SHARDKV_CLUSTER_GROUP_REPLICAS, value: "3"}
            # Not the service's name: while pods start, it gives each a different set of seeds.
            - {name: SHARDKV_GOSSIP_JOIN, value: "shardkv-0.shardkv-peers,shardkv-1.shardkv-peers,shardkv-2.shardkv-peers"}
            - {name: SHARDKV_ADVERTISE_CLIENT, value: "$(POD_IP):7379"}
            - {name: SHARDKV_ADVERTISE_PEER, value: "$(POD_IP):7380"}
            - {name: SHARDKV_ADVERTISE_GOSSIP, value: "$(POD_IP):7381"}
            - {name: SHARDKV_ADVERTISE_HTTP, value: "$(POD_IP):7382"}
            - {name: SHARDKV_LISTEN_SENTINEL, value: "0.0.0.0:26379"}
            - {name: SHARDKV_ADVERTISE_SENTINEL, value: "$(POD_IP):26379"}
          ports:
            - {name: client, containerPort: 7379}
            - {name: peer, containerPort: 7380}
            - {name: gossip, containerPort: 7381}
            - {name: gossip-udp, containerPort: 7381, protocol: UDP}
            - {name: http, containerPort: 7382}
            - {name: sentinel, containerPort: 26379}
          # A restart does not help a node that waits for others, so only readiness asks about them.
          startupProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 2
            failureThreshold: 150
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: "/readyz?scope=voter", port: http}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          resources:
            requests: {cpu: "1", memory: 2Gi}
            limits: {memory: 2Gi} # change SHARDKV_MEMORY_TOTAL with it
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
          requests: {storage: 20Gi}
---
# This saves a restore point every minute. For S3, change the destination and add the AWS_* variables.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: shardkv-backup
spec:
  replicas: 1
  serviceName: shardkv-backup
  selector:
    matchLabels: {app.kubernetes.io/name: shardkv-backup}
  template:
    metadata:
      labels: {app.kubernetes.io/name: shardkv-backup}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: follow
          image: shardkv # as above
          imagePullPolicy: IfNotPresent
          args: [backup, follow, /data/points]
          env:
            - {name: SHARDKV_ADDR, value: "shardkv-0.shardkv-peers:7382,shardkv-1.shardkv-peers:7382,shardkv-2.shardkv-peers:7382"}
            - name: SHARDKV_PASSWORD
              valueFrom: {secretKeyRef: {name: shardkv, key: password}}
            - {name: TMPDIR, value: /data}
          resources:
            requests: {cpu: 100m, memory: 512Mi}
            limits: {memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: points, mountPath: /data}
  volumeClaimTemplates:
    - metadata:
        name: points
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 100Gi} # nine full backups, and eight days of changes
---
# Programs connect here.
apiVersion: v1
kind: Service
metadata:
  name: shardkv
spec:
  selector: {app.kubernetes.io/name: shardkv}
  ports:
    - {name: client, port: 7379, targetPort: client}
    - {name: http, port: 7382, targetPort: http}
    - {name: sentinel, port: 26379, targetPort: sentinel}
---
# This names each pod, also before it is ready.
apiVersion: v1
kind: Service
metadata:
  name: shardkv-peers
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: shardkv}
  ports:
    - {name: peer, port: 7380, targetPort: peer}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: shardkv
spec:
  maxUnavailable: 1 # any two pods may be the majority of some group
  selector:
    matchLabels: {app.kubernetes.io/name: shardkv}
---
# The password does not protect the peer and gossip ports.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: shardkv
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: shardkv}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: client}, {port: http}, {port: sentinel}]
    - from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: shardkv}

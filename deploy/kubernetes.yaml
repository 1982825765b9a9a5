# A cluster of three pods, without TLS. It needs the secret "shardkv". See docs/containers.md.
# `make manifest` renders this file from deploy/helm/shardkv.
---
# A password does not protect the peer and gossip ports.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: shardkv
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: shardkv}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: client, protocol: TCP}, {port: http, protocol: TCP}, {port: sentinel, protocol: TCP}]
    - from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: shardkv}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: shardkv
spec:
  maxUnavailable: 1 # any two pods may be the majority of some group
  unhealthyPodEvictionPolicy: AlwaysAllow # preStop still holds back a pod that is needed
  selector:
    matchLabels: {app.kubernetes.io/name: shardkv}
---
# A stopping pod reads its own StatefulSet, namespace and first pods, to learn whether it will come back.
# It must still be able to while the release is removed, so Helm keeps these three.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: shardkv
  annotations: {helm.sh/resource-policy: keep}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: shardkv
  annotations: {helm.sh/resource-policy: keep}
rules:
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: [shardkv]
    verbs: [get]
  - apiGroups: [""]
    resources: [namespaces] # in a Role, only its own
    verbs: [get]
  - apiGroups: [""]
    resources: [pods]
    resourceNames: [shardkv-0, shardkv-1, shardkv-2]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: shardkv
  annotations: {helm.sh/resource-policy: keep}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: shardkv}
subjects: [{kind: ServiceAccount, name: shardkv}]
---
# Programs connect here.
apiVersion: v1
kind: Service
metadata:
  name: shardkv
spec:
  type: ClusterIP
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
  labels: {app.kubernetes.io/name: shardkv-peers}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: shardkv}
  ports:
    - {name: peer, port: 7380, targetPort: peer}
    - {name: http, port: 7382, targetPort: http}
---
# This saves restore points. For S3, change the destination here and below, and add the AWS_* variables.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: shardkv-backup
  labels: {app.kubernetes.io/name: shardkv-backup}
spec:
  replicas: 1
  serviceName: shardkv-backup
  selector:
    matchLabels: {app.kubernetes.io/name: shardkv-backup}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: shardkv-backup
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: follow
          image: shardkv # replace with the name that you pushed the image under
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          args: ["backup","follow","/data/points","--every","1m","--keep","168h","--retry"]
          env:
            - {name: SHARDKV_ADDR, value: "shardkv-0.shardkv-peers:7382,shardkv-1.shardkv-peers:7382,shardkv-2.shardkv-peers:7382"}
            - {name: SHARDKV_USER, value: "default"}
            - {name: SHARDKV_PASSWORD_FILE, value: /etc/shardkv/password}
            - {name: TMPDIR, value: /data}
          resources:
            limits:
              memory: 512Mi
            requests:
              cpu: 100m
              memory: 128Mi
          volumeMounts:
            - {name: points, mountPath: /data}
            - {name: login, mountPath: /etc/shardkv, readOnly: true}
      volumes:
        - name: login
          projected:
            defaultMode: 288 # 0440
            sources:
              - secret:
                  name: "shardkv"
                  items: [{key: "password", path: "password"}]
  volumeClaimTemplates:
    - metadata:
        name: points
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 100Gi}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: shardkv
  labels: {app.kubernetes.io/name: shardkv}
spec:
  replicas: 3
  serviceName: shardkv-peers
  podManagementPolicy: Parallel # no pod is ready before a majority runs
  # With a partition, a pod that you delete during an update gets the new template at once.
  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 0}}
  minReadySeconds: 5
  selector:
    matchLabels: {app.kubernetes.io/name: shardkv}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: shardkv
      annotations:
        # The nodes' file. In a ConfigMap, a mistake would reach all running pods at once.
        shardkv/config: |
          data_dir = "/data/shardkv"
          [client]
          standalone = false
          [gossip]
          join = ["shardkv-0.shardkv-peers","shardkv-1.shardkv-peers","shardkv-2.shardkv-peers"]
          [listen]
          client = "0.0.0.0:7379"
          gossip = "0.0.0.0:7381"
          http = "0.0.0.0:7382"
          peer = "0.0.0.0:7380"
          sentinel = "0.0.0.0:26379"
          [memory]
          total = "auto"
          [roles]
          auto = true
          [[users]]
          name = "default"
          passwords_file = "password"
          access = "admin"
    spec:
      serviceAccountName: shardkv
      automountServiceAccountToken: true
      terminationGracePeriodSeconds: 3600 # must outlast a drain
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname # pods share a machine only once every usable one has a pod
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels: {app.kubernetes.io/name: shardkv}
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: shardkv}
      containers:
        - name: shardkv
          image: shardkv # replace with the name that you pushed the image under
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          args: [serve, --config, /etc/shardkv/shardkv.toml, --reset-if-drained]
          env:
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: SHARDKV_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: SHARDKV_ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            - name: SHARDKV_MACHINE
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            - {name: SHARDKV_PEER_SERVICE, value: shardkv-peers} # for preStop
            - {name: SHARDKV_LISTEN_UNPROTECTED, value: "peer,gossip"} # only a network policy guards these ports
            - {name: TMPDIR, value: /data} # for a resumed restore; an emptyDir would hinder kubectl drain
            - {name: SHARDKV_ADVERTISE_CLIENT, value: "$(POD_IP):7379"}
            - {name: SHARDKV_ADVERTISE_PEER, value: "$(POD_IP):7380"}
            - {name: SHARDKV_ADVERTISE_GOSSIP, value: "$(POD_IP):7381"}
            - {name: SHARDKV_ADVERTISE_HTTP, value: "$(POD_IP):7382"}
            - {name: SHARDKV_ADVERTISE_SENTINEL, value: "$(POD_IP):26379"}
            - {name: SHARDKV_USER, value: "default"}
            - {name: SHARDKV_PASSWORD_FILE, value: /etc/shardkv/password}
          ports:
            - {name: client, containerPort: 7379}
            - {name: peer, containerPort: 7380}
            - {name: gossip, containerPort: 7381}
            - {name: gossip-udp, containerPort: 7381, protocol: UDP}
            - {name: http, containerPort: 7382}
            - {name: sentinel, containerPort: 26379}
          lifecycle:
            preStop: # drains a pod that scaling has made surplus; any other waits until it may stop
              exec: {command: [/usr/bin/shardkv, node, pre-stop]}
          # A restart does not help a node that waits for others, so only readiness asks about them.
          # A node that hangs cannot ask whether it may stop, so it gets a short grace period.
          startupProbe:
            httpGet: {path: /healthz, port: http, scheme: HTTP}
            periodSeconds: 2
            failureThreshold: 150
            terminationGracePeriodSeconds: 15
          livenessProbe:
            httpGet: {path: /healthz, port: http, scheme: HTTP}
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: 15
          readinessProbe:
            httpGet: {path: "/readyz?scope=voter", port: http, scheme: HTTP}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 250m
              memory: 1Gi
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: config, mountPath: /etc/shardkv, readOnly: true}
      volumes:
        - name: config
          projected:
            defaultMode: 288 # 0440
            sources:
              - downwardAPI:
                  items: [{path: shardkv.toml, fieldRef: {fieldPath: "metadata.annotations['shardkv/config']"}}]
              - secret: {name: "shardkv"}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}
---
# This never runs by itself. It is the template for: kubectl create job NAME --from cronjob/shardkv-restore
apiVersion: batch/v1
kind: CronJob
metadata:
  name: shardkv-restore
spec:
  suspend: true
  schedule: "0 0 31 2 *"
  jobTemplate:
    spec:
      backoffLimit: 0 # a refusal shows at once, and a new Job resumes an interrupted restore
      template:
        spec:
          restartPolicy: Never
          affinity:
            podAffinity: # the volume can be mounted on one machine only
              requiredDuringSchedulingIgnoredDuringExecution:
                - topologyKey: kubernetes.io/hostname
                  labelSelector:
                    matchLabels: {app.kubernetes.io/name: shardkv-backup}
          automountServiceAccountToken: false
          enableServiceLinks: false
          securityContext:
            fsGroup: 65532
            fsGroupChangePolicy: OnRootMismatch
            runAsGroup: 65532
            runAsNonRoot: true
            runAsUser: 65532
            seccompProfile:
              type: RuntimeDefault
          containers:
            - name: restore
              image: shardkv # replace with the name that you pushed the image under
              imagePullPolicy: IfNotPresent
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              args: ["backup","restore","/data/points","--at","latest","--settings"]
              env:
                - {name: SHARDKV_ADDR, value: "shardkv-0.shardkv-peers:7382,shardkv-1.shardkv-peers:7382,shardkv-2.shardkv-peers:7382"}
                - {name: SHARDKV_USER, value: "default"}
                - {name: SHARDKV_PASSWORD_FILE, value: /etc/shardkv/password}
                - {name: TMPDIR, value: /data}
              resources:
                limits:
                  memory: 512Mi
                requests:
                  cpu: 100m
                  memory: 128Mi
              volumeMounts:
                - {name: points, mountPath: /data}
                - {name: login, mountPath: /etc/shardkv, readOnly: true}
          volumes:
            - name: login
              projected:
                defaultMode: 288 # 0440
                sources:
                  - secret:
                      name: "shardkv"
                      items: [{key: "password", path: "password"}]
            - name: points
              persistentVolumeClaim: {claimName: points-shardkv-backup-0}

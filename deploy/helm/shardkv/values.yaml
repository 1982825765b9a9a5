# docs/containers.md explains how to install, scale and restore.

image:
  repository: shardkv
  tag: latest
  pullPolicy: IfNotPresent
  pullSecrets: [] # such as [{name: registry}]

# The number of nodes, 3 or more. A new cluster gets 3. An upgrade keeps what
# `kubectl scale` has set, unless this value changes.
replicas:

# The users of the nodes' file, with the keys of docs/users.md. Each has its passwords
# in the secret, one on each line, under NAME-password or under its secretKey.
users:
  admin:
    access: admin
  app:
    access: write
    deny: [flushall, flushdb, function|flush]

# Your own secret, in place of the one that a hook's Job generates. Besides the passwords, TLS needs
# the key gossip-key, and ca.pem and ca-key.pem unless the certificate comes from elsewhere.
existingSecret: ""

tls:
  # Encrypts every port. Each node issues and renews its own certificate.
  enabled: true
  # Further names for the certificates, such as a load balancer's.
  hosts: []
  # Has cert-manager issue one certificate for all nodes, as in {name: company, kind: ClusterIssuer}.
  issuerRef: {}
  # Or takes such a certificate from a secret with ca.crt, tls.crt and tls.key.
  existingSecret: ""

# Any setting of docs/configuration.md, such as cluster.shards, or tls.client: false
# for programs without TLS. A change replaces the pods one by one. Helm does not check
# the keys within a table, so a misspelt one is refused only when a pod starts.
config:
  client:
    standalone: true # clients see a single Redis

# A node sizes its memory by the limit, and 2Gi allows 2,000 clients.
# In production, request as much memory as the limit, and a core or more.
resources:
  requests: {cpu: 250m, memory: 1Gi}
  limits: {memory: 2Gi}

storage:
  size: 20Gi
  className: "" # the default class

# Nodes spread evenly over machines and zones, and share a machine only if there are too few.
# Each group's voters are then on different machines, if there are three.
# With true, a node stays Pending rather than share a machine.
dedicatedMachines: false
nodeSelector: {}
tolerations: []
nodeAffinity: {}
priorityClassName: ""

# How long a pod may take to drain, or may wait until the others can do without it.
terminationGracePeriodSeconds: 3600

podLabels: {}
podAnnotations: {}
env: []
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

service:
  type: ClusterIP
  annotations: {}

# Keeps other pods off the peer and gossip ports.
networkPolicy:
  enabled: true

clusterDomain: cluster.local

backup:
  enabled: true
  # A folder in the volume at /data, or s3://BUCKET/PREFIX. It belongs to one cluster and its standby.
  destination: /data/points
  every: 1m
  keep: 168h
  # For a bucket: the AWS_* variables, or a service account with a role.
  env: []
  envFrom: [] # such as [{secretRef: {name: bucket}}]
  serviceAccountName: ""
  # Nine full backups and twelve days of changes. With a bucket, it holds only temporary files.
  storage:
    size: 100Gi
    className: ""
  # Also for the Jobs that restore, and that generate the secrets.
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {memory: 512Mi}

# What `kubectl create job NAME --from cronjob/shardkv-restore` does.
restore:
  from: "" # backup.destination
  args: [--at, latest, --settings]

# These need Prometheus's operator. Set the labels that your Prometheus selects.
monitoring:
  serviceMonitor: false
  # The alerts cover every cluster that is scraped, so one release with them is enough.
  prometheusRule: false
  labels: {}

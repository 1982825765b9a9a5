# The values of deploy/kubernetes.yaml, and of the installations that began with it:
# no TLS, and one user, whose password is in a secret that you create.
existingSecret: shardkv
users:
  admin: null
  app: null
  default:
    access: admin
    secretKey: password
tls:
  enabled: false
config:
  client:
    standalone: false

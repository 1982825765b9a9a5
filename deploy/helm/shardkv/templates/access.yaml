{{- $name := include "shardkv.name" . -}}
# A stopping pod reads its own StatefulSet, namespace and first pods, to learn whether it will come back.
# It must still be able to while the release is removed, so Helm keeps these three.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  annotations: {helm.sh/resource-policy: keep}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  annotations: {helm.sh/resource-policy: keep}
rules:
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: [{{ $name }}]
    verbs: [get]
  - apiGroups: [""]
    resources: [namespaces] # in a Role, only its own
    verbs: [get]
  - apiGroups: [""]
    resources: [pods]
    resourceNames: [{{ $name }}-0, {{ $name }}-1, {{ $name }}-2]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  annotations: {helm.sh/resource-policy: keep}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects: [{kind: ServiceAccount, name: {{ $name }}}]

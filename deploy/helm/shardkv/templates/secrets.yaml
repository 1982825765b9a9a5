{{- /*
A Job generates the secrets, and they are no part of the release. Otherwise each render without a
cluster would make new ones, and a rollback would bring old passwords back.
*/}}
{{- if not .Values.existingSecret -}}
{{- $secret := include "shardkv.name" . -}}
{{- $name := print $secret "-secrets" -}}
{{- $spec := include "shardkv.secretsJob" . -}}
{{- $hook := dict "helm.sh/hook" "pre-install,pre-upgrade,pre-rollback" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  annotations: {{ toJson $hook }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  annotations: {{ toJson $hook }}
rules:
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [{{ $secret }}, {{ $secret }}-client]
    verbs: [get, create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  annotations: {{ merge (dict "helm.sh/hook-weight" "1") $hook | toJson }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects: [{kind: ServiceAccount, name: {{ $name }}}]
---
apiVersion: batch/v1
kind: Job
metadata:
  # A Job cannot change, so `kubectl apply` needs a new name for each spec.
  name: {{ $name }}-{{ sha256sum $spec | trunc 8 }}
  labels: {app.kubernetes.io/name: {{ $name }}}
  annotations: {{ merge (dict "helm.sh/hook-weight" "2" "helm.sh/hook-output-log-policy" "hook-failed") $hook | toJson }}
spec:
  {{- $spec | nindent 2 }}
{{- end }}

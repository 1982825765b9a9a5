{{/* The spec of the Job that generates what the secrets lack. */}}
{{- define "shardkv.secretsJob" -}}
{{- $secret := include "shardkv.name" . -}}
{{- $users := include "shardkv.users" . | fromJson -}}
{{- $args := list "init-secrets" $secret -}}
{{- range $users -}}
  {{- $args = append $args (print "--password=" .secretKey) -}}
{{- end -}}
{{- with $users.app -}}
  {{- $args = append $args (print "--app-password=" .secretKey) -}}
{{- end -}}
{{- if .Values.tls.enabled -}}
  {{- $args = append $args "--gossip-key" -}}
  {{- if not (include "shardkv.certificateSecret" .) -}}
    {{- $args = append $args "--authority" -}}
  {{- end -}}
{{- end -}}
{{- /* It takes a second, and must not hold up an upgrade while machines are cordoned. */ -}}
{{- $cordoned := dict "key" "node.kubernetes.io/unschedulable" "operator" "Exists" "effect" "NoSchedule" -}}
{{- $values := set (deepCopy .Values) "tolerations" (append (.Values.tolerations | default list) $cordoned) -}}
backoffLimit: 2
activeDeadlineSeconds: 900
ttlSecondsAfterFinished: 300
template:
  metadata:
    # A service mesh's proxy would keep the Job from ending.
    labels:
      {{- merge (dict "app.kubernetes.io/name" (print $secret "-secrets") "sidecar.istio.io/inject" "false") (.Values.podLabels | default dict) | toYaml | nindent 6 }}
    annotations: {linkerd.io/inject: disabled}
  spec:
    restartPolicy: Never
    serviceAccountName: {{ $secret }}-secrets
    automountServiceAccountToken: true
    {{- include "shardkv.pod" (dict "Values" $values) | nindent 4 }}
    {{- with .Values.nodeAffinity }}
    affinity:
      nodeAffinity:
        {{- toYaml . | nindent 8 }}
    {{- end }}
    containers:
      - name: init-secrets
        {{- include "shardkv.container" . | nindent 8 }}
        args: {{ toJson $args }}
        resources:
          {{- toYaml .Values.backup.resources | nindent 10 }}
{{- end }}

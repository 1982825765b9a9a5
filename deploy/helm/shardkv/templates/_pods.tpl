{{/* What the specs of all pods share. */}}
{{- define "shardkv.pod" -}}
enableServiceLinks: false
securityContext:
  {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- range $field, $value := dict "imagePullSecrets" .Values.image.pullSecrets "nodeSelector" .Values.nodeSelector "tolerations" .Values.tolerations }}
{{- if $value }}
{{ $field }}:
  {{- toYaml $value | nindent 2 }}
{{- end }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- end }}

{{/* What all containers share. */}}
{{- define "shardkv.container" -}}
image: {{ include "shardkv.image" . | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* The login of commands. It is a file, because a variable would keep an old password. */}}
{{- define "shardkv.login" -}}
{{- $admin := include "shardkv.admin" . | fromJson -}}
- {name: SHARDKV_USER, value: {{ quote $admin.name }}}
- {name: SHARDKV_PASSWORD_FILE, value: /etc/shardkv/{{ $admin.secretKey }}}
{{- end }}

{{/* The spec of the backup's and the restore's pod, up to the list of volumes. Takes root, name and args. */}}
{{- define "shardkv.backupPod" -}}
{{- $root := .root -}}
{{- $backup := $root.Values.backup -}}
{{- $certificate := include "shardkv.certificateSecret" $root -}}
{{- $passwords := (include "shardkv.admin" $root | fromJson).secretKey -}}
{{- $nodes := list -}}
{{- range until 3 -}}
  {{- $nodes = append $nodes (printf "%s-%d.%s:7382" (include "shardkv.name" $root) . (include "shardkv.podDomain" $root)) -}}
{{- end -}}
{{- with $backup.serviceAccountName -}}
serviceAccountName: {{ quote . }}
{{ end -}}
automountServiceAccountToken: false
{{ include "shardkv.pod" $root }}
containers:
  - name: {{ .name }}
    {{- include "shardkv.container" $root | nindent 4 }}
    args: {{ toJson .args }}
    env:
      - {name: SHARDKV_ADDR, value: {{ join "," $nodes | quote }}}
      {{- include "shardkv.login" $root | nindent 6 }}
      {{- if $root.Values.tls.enabled }}
      - {name: SHARDKV_CA, value: /etc/shardkv/ca.pem}
      {{- end }}
      - {name: TMPDIR, value: /data}
      {{- with $backup.env }}
      {{- toYaml . | nindent 6 }}
      {{- end }}
    {{- with $backup.envFrom }}
    envFrom:
      {{- toYaml . | nindent 6 }}
    {{- end }}
    resources:
      {{- toYaml $backup.resources | nindent 6 }}
    volumeMounts:
      - {name: points, mountPath: /data}
      - {name: login, mountPath: /etc/shardkv, readOnly: true}
volumes:
  - name: login
    projected:
      defaultMode: 288 # 0440
      sources:
        - secret:
            name: {{ include "shardkv.secret" $root | quote }}
            items: [{key: {{ quote $passwords }}, path: {{ quote $passwords }}}]
        {{- if $root.Values.tls.enabled }}
        - secret:
            name: {{ $certificate | default (include "shardkv.secret" $root) | quote }}
            items: [{key: {{ ternary "ca.pem" "ca.crt" (empty $certificate) }}, path: ca.pem}]
        {{- end }}
{{- end }}

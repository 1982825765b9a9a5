{{/* The name of the StatefulSet and the Service. It leaves room for what Kubernetes appends. */}}
{{- define "shardkv.name" -}}
{{- if not (regexMatch "^[a-z][-a-z0-9]*$" .Release.Name) -}}
  {{- fail (printf "the release name %q cannot name a Service: begin it with a letter, and use no dots" .Release.Name) -}}
{{- end -}}
{{- $name := ternary .Release.Name (print .Release.Name "-shardkv") (contains "shardkv" .Release.Name) -}}
{{- regexReplaceAll "-+$" (trunc 40 $name) "" -}}
{{- end }}

{{- define "shardkv.image" -}}
{{- $tag := .Values.image.tag -}}
{{ .Values.image.repository }}:{{ ternary $tag (int64 $tag) (kindIs "string" $tag) }}
{{- end }}

{{- define "shardkv.secret" -}}
{{ .Values.existingSecret | default (include "shardkv.name" .) }}
{{- end }}

{{/* The secret with one certificate for all nodes. It is empty if they issue their own, or have none. */}}
{{- define "shardkv.certificateSecret" -}}
{{- if and .Values.tls.enabled (or .Values.tls.existingSecret .Values.tls.issuerRef) -}}
{{ .Values.tls.existingSecret | default (print (include "shardkv.name" .) "-tls") }}
{{- end -}}
{{- end }}

{{/* What follows a pod's name in its host name. The short form fits any namespace. */}}
{{- define "shardkv.podDomain" -}}
{{ include "shardkv.name" . }}-peers
{{- if include "shardkv.certificateSecret" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}{{ end }}
{{- end }}

{{/* The names under which programs reach the cluster, separated by commas. */}}
{{- define "shardkv.serviceHosts" -}}
{{- $name := include "shardkv.name" . -}}
{{- $qualified := print $name "." .Release.Namespace -}}
{{ concat (list $name $qualified (print $qualified ".svc") (print $qualified ".svc." .Values.clusterDomain)) .Values.tls.hosts | join "," }}
{{- end }}

{{/* The users by name as JSON, each with its secretKey. */}}
{{- define "shardkv.users" -}}
{{- $users := dict -}}
{{- range $name, $user := .Values.users -}}
  {{- if $user -}}
    {{- $key := $user.secretKey | default (print $name "-password") -}}
    {{- $taken := has $key (list "ca.pem" "ca-key.pem" "gossip-key" "shardkv.toml" "tls") -}}
    {{- if or $taken (not (regexMatch "^[-._a-zA-Z0-9]+$" $key)) -}}
      {{- fail (printf "users: the secret cannot hold passwords under %q: give the user %q another secretKey" $key $name) -}}
    {{- end -}}
    {{- $_ := set $users $name (set (deepCopy $user) "secretKey" $key) -}}
  {{- end -}}
{{- end -}}
{{ toJson $users }}
{{- end }}

{{/* The name and secretKey of the user that commands in the pods log in as, as JSON. */}}
{{- define "shardkv.admin" -}}
{{- $admin := dict -}}
{{- range $name, $user := include "shardkv.users" . | fromJson -}}
  {{- if and (not $admin) (eq $user.access "admin") (not $user.keys) (not $user.deny) -}}
    {{- $admin = dict "name" $name "secretKey" $user.secretKey -}}
  {{- end -}}
{{- end -}}
{{- if not $admin -}}
  {{- fail "users: the pods need a user with access admin, and without keys or deny" -}}
{{- end -}}
{{ toJson $admin }}
{{- end }}

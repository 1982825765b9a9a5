{{- if not .Values.existingSecret -}}
{{- $name := include "shardkv.name" . -}}
{{- $users := include "shardkv.users" . | fromJson -}}
{{- $ownCA := and .Values.tls.enabled (not (include "shardkv.certificateSecret" .)) -}}
{{- /* Only what the live secret lacks is generated. */ -}}
{{- $data := (lookup "v1" "Secret" .Release.Namespace $name).data | default dict -}}
{{- range $users -}}
  {{- $_ := merge $data (dict .secretKey (randAlphaNum 32 | b64enc)) -}}
{{- end -}}
{{- if .Values.tls.enabled -}}
  {{- $_ := merge $data (dict "gossip-key" (randBytes 32 | b64enc)) -}}
{{- end -}}
{{- if and $ownCA (not (hasKey $data "ca.pem")) -}}
  {{- $ca := genCA (print "shardkv CA " (randAlphaNum 8)) 3650 -}}
  {{- $_ := merge $data (dict "ca.pem" (b64enc $ca.Cert) "ca-key.pem" (b64enc $ca.Key)) -}}
{{- end -}}
# The nodes' secrets. Like the volumes, they outlast the release.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  annotations: {helm.sh/resource-policy: keep}
data:
  {{- toYaml $data | nindent 2 }}
{{- with $users.app }}
{{- $valid := get $data .secretKey | b64dec | splitList "\n" | compact }}
{{- $password := dig "data" "password" "" (lookup "v1" "Secret" $.Release.Namespace (print $name "-client")) | b64dec }}
---
# All that programs need. It has one password, also while the nodes accept two.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-client
  annotations: {helm.sh/resource-policy: keep}
data:
  username: {{ b64enc "app" }}
  password: {{ ternary $password (first $valid) (has $password $valid) | b64enc }}
  {{- if $ownCA }}
  ca.pem: {{ get $data "ca.pem" }}
  {{- end }}
{{- end }}
{{- end }}

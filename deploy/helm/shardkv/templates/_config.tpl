{{/* The nodes' settings as JSON, without the users. */}}
{{- define "shardkv.settings" -}}
{{- $name := include "shardkv.name" . -}}
{{- include "shardkv.checkConfig" .Values.config -}}
{{- /* The seeds are pods, since a Service's name would give each starting pod a different set. */ -}}
{{- $seeds := list -}}
{{- range until 3 -}}
  {{- $seeds = append $seeds (printf "%s-%d.%s-peers" $name . $name) -}}
{{- end -}}
{{- $settings := dict
  "data_dir" "/data/shardkv"
  "roles" (dict "auto" true)
  "listen" (dict "client" "0.0.0.0:7379" "peer" "0.0.0.0:7380" "gossip" "0.0.0.0:7381" "http" "0.0.0.0:7382" "sentinel" "0.0.0.0:26379")
  "gossip" (dict "join" $seeds)
  "memory" (dict "total" "auto")
-}}
{{- if .Values.tls.enabled -}}
  {{- $files := dict "ca" "ca.pem" "ca_key" "ca-key.pem" -}}
  {{- if include "shardkv.certificateSecret" . -}}
    {{- $files = dict "ca" "tls/ca.crt" "cert" "tls/tls.crt" "key" "tls/tls.key" "peer_names" (list (print "*." (include "shardkv.podDomain" .))) -}}
  {{- end -}}
  {{- $_ := set $settings "tls" (merge $files (dict "peer" "require" "client" true "http" true)) -}}
  {{- $_ := set $settings.gossip "key_file" "gossip-key" -}}
{{- else if or .Values.tls.existingSecret .Values.tls.issuerRef .Values.config.tls -}}
  {{- fail "tls.existingSecret, tls.issuerRef and config.tls need tls.enabled" -}}
{{- end -}}
{{ mergeOverwrite $settings (deepCopy .Values.config) | toJson }}
{{- end }}

{{/* The ports that the values leave without TLS or a key, separated by commas. */}}
{{- define "shardkv.unprotected" -}}
{{- $settings := include "shardkv.settings" . | fromJson -}}
{{- $ports := list -}}
{{- if ne (dig "tls" "peer" "" $settings) "require" -}}
  {{- $ports = append $ports "peer" -}}
{{- end -}}
{{- if or (not $settings.gossip.key_file) (has "" ($settings.gossip.accept_keys | default list)) -}}
  {{- $ports = append $ports "gossip" -}}
{{- end -}}
{{ join "," $ports }}
{{- end }}

{{/* Refuses what the nodes' file would leave out, and secrets, since all who can read a pod can read that file. */}}
{{- define "shardkv.checkConfig" -}}
{{- if dig "client" "password" "" . -}}
  {{- fail "config.client.password would show in the pods' annotations: set users.default.access, whose password is in the secret" -}}
{{- end -}}
{{- if dig "gossip" "key" "" . -}}
  {{- fail "config.gossip.key would show in the pods' annotations: put it in the secret as gossip-key, and set config.gossip.key_file to that name" -}}
{{- end -}}
{{- if compact (dig "gossip" "accept_keys" (list) . | default list) -}}
  {{- fail "config.gossip.accept_keys would show in the pods' annotations: put them in the secret, and set config.gossip.accept_keys_file to their name there" -}}
{{- end -}}
{{- range $section, $table := . -}}
  {{- if kindIs "map" $table -}}
    {{- range $key, $value := $table -}}
      {{- if or (kindIs "map" $value) (not (regexMatch "^[a-z0-9_]+$" $key)) -}}
        {{- fail (printf "config.%s: %q is no setting, or cannot be a table: see docs/configuration.md" $section $key) -}}
      {{- end -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{/* The keys of one table. Unlike toToml, JSON keeps whole numbers whole, and TOML can read its values. */}}
{{- define "shardkv.keys" -}}
{{- range $key, $value := . }}
{{- if not (or (kindIs "map" $value) (kindIs "invalid" $value)) }}
{{ $key }} = {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}

{{/* The nodes' file. Its paths start at /etc/shardkv. */}}
{{- define "shardkv.toml" -}}
{{- $settings := include "shardkv.settings" . | fromJson -}}
{{ include "shardkv.keys" $settings | trim }}
{{- range $section, $table := $settings }}
{{- if kindIs "map" $table }}
[{{ $section }}]
{{- include "shardkv.keys" $table }}
{{- end }}
{{- end }}
{{- range $name, $user := include "shardkv.users" . | fromJson }}
[[users]]
name = {{ toJson $name }}
passwords_file = {{ toJson $user.secretKey }}
{{- include "shardkv.keys" (omit $user "secretKey") }}
{{- end }}
{{- end }}

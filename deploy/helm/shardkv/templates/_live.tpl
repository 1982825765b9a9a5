{{/* These look at what is installed. Without a cluster, as in `helm template`, they find nothing. */}}

{{/*
The number of nodes. An upgrade keeps the live number unless the value has changed, so that it does not
undo `kubectl scale`. A new installation starts a pod for each old volume, since any of them may hold data.
*/}}
{{- define "shardkv.replicas" -}}
{{- $name := include "shardkv.name" . -}}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- $value := toJson .Values.replicas -}}
{{- if and $live (has $value (list "null" (dig "metadata" "annotations" "shardkv/replicas-value" "" $live))) -}}
  {{- $live.spec.replicas -}}
{{- else if ne $value "null" -}}
  {{- $value -}}
{{- else -}}
  {{- $count := 3 -}}
  {{- range (lookup "v1" "PersistentVolumeClaim" .Release.Namespace "").items -}}
    {{- if regexMatch (printf "^data-%s-[0-9]+$" $name) .metadata.name -}}
      {{- $count = max $count (add1 (regexFind "[0-9]+$" .metadata.name)) -}}
    {{- end -}}
  {{- end -}}
  {{- $count -}}
{{- end -}}
{{- end }}

{{/* Refuses to switch TLS while nodes run, since a replaced pod could not reach the others. */}}
{{- define "shardkv.checkTLS" -}}
{{- $name := include "shardkv.name" . -}}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- if and $live $live.status.replicas -}}
  {{- $file := dig "spec" "template" "metadata" "annotations" "shardkv/config" "" $live -}}
  {{- $was := ternary "own" (ternary "shared" "none" (contains "\ncert = " $file)) (contains "\nca_key = " $file) -}}
  {{- $is := ternary (ternary "own" "shared" (empty (include "shardkv.certificateSecret" .))) "none" .Values.tls.enabled -}}
  {{- if ne $was $is -}}
    {{- fail (printf "tls: running nodes cannot follow this change: keep the old values, as with --reuse-values or values-plain.yaml, or first run `kubectl scale statefulset %s --replicas 0`" $name) -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{/* The bytes of a size such as 20Gi. Kubernetes stores 1024Gi as 1Ti. */}}
{{- define "shardkv.bytes" -}}
{{- $units := dict "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 "M" 1000000 "G" 1000000000 "T" 1000000000000 -}}
{{ mul (regexFind "^[0-9]+" .) (get $units (regexFind "[A-Za-z]+$" .)) }}
{{- end }}

{{/* The spec of a StatefulSet's claims, which Kubernetes does not let change. Takes root, name, value and storage. */}}
{{- define "shardkv.claim" -}}
{{- with lookup "apps/v1" "StatefulSet" .root.Release.Namespace .name -}}
  {{- $live := (first .spec.volumeClaimTemplates).spec -}}
  {{- $size := $live.resources.requests.storage -}}
  {{- $class := $live.storageClassName | default "" -}}
  {{- if or (ne (include "shardkv.bytes" $size) (include "shardkv.bytes" $.storage.size)) (ne $class ($.storage.className | default "")) -}}
    {{- fail (printf "%s: the volumes have size %s and className %q: keep these, or enlarge each claim with `kubectl edit pvc`, run `kubectl delete statefulset %s --cascade=orphan`, which stops no pod, and upgrade again" $.value $size $class $.name) -}}
  {{- end -}}
{{- end -}}
accessModes: [ReadWriteOnce]
{{- with .storage.className }}
storageClassName: {{ quote . }}
{{- end }}
resources:
  requests: {storage: {{ .storage.size }}}
{{- end }}

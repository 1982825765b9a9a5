{{- if and .Values.tls.enabled .Values.tls.issuerRef -}}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ include "shardkv.name" . }}
spec:
  secretName: {{ include "shardkv.certificateSecret" . | quote }}
  issuerRef:
    {{- toYaml .Values.tls.issuerRef | nindent 4 }}
  usages: [digital signature, key encipherment, server auth, client auth]
  {{- $names := list (print "*." (include "shardkv.podDomain" .)) }}
  {{- $addresses := list }}
  {{- range include "shardkv.serviceHosts" . | splitList "," }}
    {{- if regexMatch "^[0-9.]+$|:" . }}
      {{- $addresses = append $addresses . }}
    {{- else }}
      {{- $names = append $names . }}
    {{- end }}
  {{- end }}
  dnsNames: {{ toJson $names }}
  {{- with $addresses }}
  ipAddresses: {{ toJson . }}
  {{- end }}
{{- end }}

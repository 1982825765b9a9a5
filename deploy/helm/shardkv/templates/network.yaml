{{- $name := include "shardkv.name" . -}}
# Programs connect here.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  {{- with .Values.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: {app.kubernetes.io/name: {{ $name }}}
  ports:
    - {name: client, port: 7379, targetPort: client}
    - {name: http, port: 7382, targetPort: http}
    - {name: sentinel, port: 26379, targetPort: sentinel}
---
# This names each pod, also before it is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-peers
  labels: {app.kubernetes.io/name: {{ $name }}-peers}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: {{ $name }}}
  ports:
    - {name: peer, port: 7380, targetPort: peer}
    - {name: http, port: 7382, targetPort: http}
{{- if .Values.networkPolicy.enabled }}
---
# A password does not protect the peer and gossip ports.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: {{ $name }}}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: client, protocol: TCP}, {port: http, protocol: TCP}, {port: sentinel, protocol: TCP}]
    - from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: {{ $name }}}
{{- end }}

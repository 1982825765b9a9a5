{{- $name := include "shardkv.name" . -}}
{{- $certificate := include "shardkv.certificateSecret" . -}}
{{- $scheme := ternary "HTTPS" "HTTP" .Values.tls.enabled -}}
{{- $replicas := include "shardkv.replicas" . | int -}}
{{- range $key := list "ctrler_replicas" "group_replicas" -}}
  {{- $voters := dig "cluster" $key 0 $.Values.config | int -}}
  {{- if and $replicas (gt $voters $replicas) -}}
    {{- fail (printf "config.cluster.%s: %d voters need as many pods: set replicas to %d or more" $key $voters $voters) -}}
  {{- end -}}
{{- end -}}
{{- include "shardkv.checkTLS" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {app.kubernetes.io/name: {{ $name }}}
  {{- if not (kindIs "invalid" .Values.replicas) }}
  annotations: {shardkv/replicas-value: {{ toJson .Values.replicas | quote }}}
  {{- end }}
spec:
  replicas: {{ $replicas }}
  serviceName: {{ $name }}-peers
  podManagementPolicy: Parallel # no pod is ready before a majority runs
  # With a partition, a pod that you delete during an update gets the new template at once.
  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 0}}
  {{- /* With one certificate, clients are sent to a pod's name, whose old answer DNS remembers for 30 s. */}}
  minReadySeconds: {{ if $certificate }}30{{ else }}5{{ end }}
  selector:
    matchLabels: {app.kubernetes.io/name: {{ $name }}}
  template:
    metadata:
      labels:
        {{- merge (dict "app.kubernetes.io/name" $name) (.Values.podLabels | default dict) | toYaml | nindent 8 }}
      annotations:
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        # The nodes' file. In a ConfigMap, a mistake would reach all running pods at once.
        shardkv/config: |
          {{- include "shardkv.toml" . | nindent 10 }}
    spec:
      serviceAccountName: {{ $name }}
      automountServiceAccountToken: true
      terminationGracePeriodSeconds: {{ int .Values.terminationGracePeriodSeconds }} # must outlast a drain
      {{- include "shardkv.pod" . | nindent 6 }}
      {{- if or .Values.nodeAffinity .Values.dedicatedMachines }}
      affinity:
        {{- with .Values.nodeAffinity }}
        nodeAffinity:
          {{- toYaml . | nindent 10 }}
        {{- end }}
        {{- if .Values.dedicatedMachines }}
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: {{ $name }}}
        {{- end }}
      {{- end }}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname # pods share a machine only once every usable one has a pod
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels: {app.kubernetes.io/name: {{ $name }}}
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: {{ $name }}}
      containers:
        - name: shardkv
          {{- include "shardkv.container" . | nindent 10 }}
          args: [serve, --config, /etc/shardkv/shardkv.toml, --reset-if-drained]
          env:
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: SHARDKV_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: SHARDKV_ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            - name: SHARDKV_MACHINE
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            - {name: SHARDKV_PEER_SERVICE, value: {{ $name }}-peers} # for preStop
            {{- with include "shardkv.unprotected" . }}
            - {name: SHARDKV_LISTEN_UNPROTECTED, value: {{ quote . }}} # only a network policy guards these ports
            {{- end }}
            - {name: TMPDIR, value: /data} # for a resumed restore; an emptyDir would hinder kubectl drain
            {{- $pod := print "$(SHARDKV_NAME)." (include "shardkv.podDomain" .) }}
            {{- /* A certificate for all nodes cannot have their addresses. */}}
            {{- $host := ternary "$(POD_IP)" $pod (empty $certificate) }}
            - {name: SHARDKV_ADVERTISE_CLIENT, value: "{{ $host }}:7379"}
            - {name: SHARDKV_ADVERTISE_PEER, value: "$(POD_IP):7380"}
            - {name: SHARDKV_ADVERTISE_GOSSIP, value: "$(POD_IP):7381"}
            - {name: SHARDKV_ADVERTISE_HTTP, value: "{{ $host }}:7382"}
            - {name: SHARDKV_ADVERTISE_SENTINEL, value: "{{ $host }}:26379"}
            {{- if not .Values.tls.enabled }}
            {{- /* With TLS, commands take the login from the nodes' file. */}}
            {{- include "shardkv.login" . | nindent 12 }}
            {{- else if not $certificate }}
            - name: SHARDKV_TLS_HOSTS
              value: {{ include "shardkv.serviceHosts" . }},{{ $pod }},{{ $pod }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
            {{- end }}
            {{- with .Values.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - {name: client, containerPort: 7379}
            - {name: peer, containerPort: 7380}
            - {name: gossip, containerPort: 7381}
            - {name: gossip-udp, containerPort: 7381, protocol: UDP}
            - {name: http, containerPort: 7382}
            - {name: sentinel, containerPort: 26379}
          lifecycle:
            preStop: # drains a pod that scaling has made surplus; any other waits until it may stop
              exec: {command: [/usr/bin/shardkv, node, pre-stop]}
          # A restart does not help a node that waits for others, so only readiness asks about them.
          # A node that hangs cannot ask whether it may stop, so it gets a short grace period.
          startupProbe:
            httpGet: {path: /healthz, port: http, scheme: {{ $scheme }}}
            periodSeconds: 2
            failureThreshold: 150
            terminationGracePeriodSeconds: 15
          livenessProbe:
            httpGet: {path: /healthz, port: http, scheme: {{ $scheme }}}
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: 15
          readinessProbe:
            httpGet: {path: "/readyz?scope=voter", port: http, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: config, mountPath: /etc/shardkv, readOnly: true}
      volumes:
        - name: config
          projected:
            defaultMode: 288 # 0440
            sources:
              - downwardAPI:
                  items: [{path: shardkv.toml, fieldRef: {fieldPath: "metadata.annotations['shardkv/config']"}}]
              - secret: {name: {{ include "shardkv.secret" . | quote }}}
              {{- with $certificate }}
              - secret:
                  name: {{ quote . }}
                  items: [{key: ca.crt, path: tls/ca.crt}, {key: tls.crt, path: tls/tls.crt}, {key: tls.key, path: tls/tls.key}]
              {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        {{- include "shardkv.claim" (dict "root" . "name" $name "value" "storage" "storage" .Values.storage) | nindent 8 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
spec:
  maxUnavailable: 1 # any two pods may be the majority of some group
  unhealthyPodEvictionPolicy: AlwaysAllow # preStop still holds back a pod that is needed
  selector:
    matchLabels: {app.kubernetes.io/name: {{ $name }}}

{{- if .Values.backup.enabled -}}
{{- $name := print (include "shardkv.name" .) "-backup" -}}
{{- $backup := .Values.backup -}}
{{- $follow := list "backup" "follow" $backup.destination "--every" $backup.every "--keep" $backup.keep "--retry" -}}
{{- $restore := concat (list "backup" "restore" (.Values.restore.from | default $backup.destination)) .Values.restore.args -}}
# This saves restore points. For S3, change the destination here and below, and add the AWS_* variables.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {app.kubernetes.io/name: {{ $name }}}
spec:
  replicas: 1
  serviceName: {{ $name }}
  selector:
    matchLabels: {app.kubernetes.io/name: {{ $name }}}
  template:
    metadata:
      labels:
        {{- merge (dict "app.kubernetes.io/name" $name) (.Values.podLabels | default dict) | toYaml | nindent 8 }}
    spec:
      {{- with .Values.nodeAffinity }}
      affinity:
        nodeAffinity:
          {{- toYaml . | nindent 10 }}
      {{- end }}
      {{- include "shardkv.backupPod" (dict "root" . "name" "follow" "args" $follow) | nindent 6 }}
  volumeClaimTemplates:
    - metadata:
        name: points
      spec:
        {{- include "shardkv.claim" (dict "root" . "name" $name "value" "backup.storage" "storage" $backup.storage) | nindent 8 }}
---
# This never runs by itself. It is the template for: kubectl create job NAME --from cronjob/{{ include "shardkv.name" . }}-restore
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "shardkv.name" . }}-restore
spec:
  suspend: true
  schedule: "0 0 31 2 *"
  jobTemplate:
    spec:
      backoffLimit: 0 # a refusal shows at once, and a new Job resumes an interrupted restore
      template:
        spec:
          restartPolicy: Never
          affinity:
            podAffinity: # the volume can be mounted on one machine only
              requiredDuringSchedulingIgnoredDuringExecution:
                - topologyKey: kubernetes.io/hostname
                  labelSelector:
                    matchLabels: {app.kubernetes.io/name: {{ $name }}}
          {{- include "shardkv.backupPod" (dict "root" . "name" "restore" "args" $restore) | nindent 10 }}
            - name: points
              persistentVolumeClaim: {claimName: points-{{ $name }}-0}
{{- end }}

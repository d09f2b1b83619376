{{/* The pod of a backup or restore: that of a node, with another command. Takes the root, the component, and the command. */}}
{{- define "seata.job" -}}
{{- $root := first . -}}
{{- $v := $root.Values -}}
{{- $pod := (include "seata.pod" (list $root (eq $v.mode "cluster" | ternary "node" "single")) | fromYaml).spec -}}
{{- $container := first $pod.containers -}}
{{- $firstPod := include "seata.firstPod" $root -}}
metadata:
  {{- $labels := include "seata.labels" (slice . 0 2) | fromYaml }}
  {{- merge (dict "labels" $labels) (dig "metadata" dict ($v.podPatch | default dict)) | toYaml | nindent 2 }}
spec:
  restartPolicy: Never
  {{- omit $pod "affinity" "containers" "volumes" | toYaml | nindent 2 }}
  {{- if and (include "seata.hasVolume" $root) (include "seata.runs" $root) }}
  # Only pods on one machine can share the volume.
  affinity:
    podAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        - topologyKey: kubernetes.io/hostname
          labelSelector: { matchLabels: { statefulset.kubernetes.io/pod-name: {{ quote $firstPod }} } }
  {{- end }}
  containers:
    - command: {{ toJson (last .) }}
      workingDir: /backups
      resources: {{ toJson $v.backup.resources }}
      {{- pick $container "name" "image" "imagePullPolicy" "securityContext" | toYaml | nindent 6 }}
      env:
        {{- range $container.env }}
        {{- if ne .name "SEATA_JOIN" }}
        - {{ toJson . }}
        {{- end }}
        {{- end }}
      volumeMounts:
        - { name: backups, mountPath: /backups }
        {{- toYaml $container.volumeMounts | nindent 8 }}
  volumes:
    - { name: backups, persistentVolumeClaim: { claimName: {{ quote $v.backup.existingClaim }} } }
    {{- if include "seata.hasVolume" $root }}
    - { name: data, persistentVolumeClaim: { claimName: data-{{ $firstPod }} } }
    {{- end }}
    {{- toYaml $pod.volumes | nindent 4 }}
{{- end }}

{{/* Other releases may have files in the same folder. While the release is stopped, the backup is that of a move. */}}
{{- define "seata.backupScript" -}}
fastify-seata backup "{{ include "seata.name" . }}_$(date -u +%Y%m%d-%H%M%S).backup"{{ if .Values.stop }} --final{{ end }}
ls -r {{ include "seata.name" . }}_[0-9]*.backup | tail -n +{{ add1 (.Values.backup.keep | default 14) }} | xargs rm -f
{{- end }}

{{- if ne .Values.mode "java" }}
{{- $isCluster := eq .Values.mode "cluster" }}
{{- $pods := list . ($isCluster | ternary "node" "single") }}
{{- $name := .Release.Name }}
# A node gets its fragments back by its name, and only one process at a time may use a volume.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $isCluster | ternary (print $name "-node") $name | quote }}
  labels:
    {{- include "seata.labels" $pods | nindent 4 }}
spec:
  serviceName: {{ $isCluster | ternary (print $name "-nodes") $name | quote }}
  {{- if $isCluster }}
  replicas: {{ .Values.nodes.replicas }}
  # A new cluster begins when all nodes have started. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  # Lets a restarted node get its fragments back before the next one is replaced.
  minReadySeconds: 10
  {{- else }}
  replicas: 1
  {{- end }}
  selector:
    matchLabels:
      {{- include "seata.selector" $pods | nindent 6 }}
  template:
    {{- include "seata.pod" $pods | nindent 4 }}
  {{- if include "seata.hasVolume" . }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: { storage: {{ .Values.persistence.size }} }
  {{- end }}
{{- if $isCluster }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  labels:
    {{- include "seata.labels" $pods | nindent 4 }}
spec:
  clusterIP: None
  # Nodes must find each other before they are ready.
  publishNotReadyAddresses: true
  selector:
    {{- include "seata.selector" $pods | nindent 4 }}
  ports:
    - { name: link, port: {{ .Values.ports.link }}, targetPort: link }
    - { name: http, port: {{ .Values.ports.http }}, targetPort: http }
---
{{ include "seata.budget" $pods }}
{{- end }}
{{- end }}

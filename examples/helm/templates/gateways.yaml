{{- /* During a restore, its Job alone says where the data is. */}}
{{- if and (ne .Values.mode "single") (not (and .Values.restore (eq .Values.mode "peers"))) }}
{{- $pods := list . (include "seata.front" .) }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "seata.name" . }}-{{ last $pods }}
  labels:
    {{- include "seata.labels" $pods | nindent 4 }}
spec:
  replicas: {{ if or .Values.stop .Values.restore }}0{{ else }}{{ .Values.gateways.replicas }}{{ end }}
  # Java's clients look for new servers every 10 s.
  minReadySeconds: 12
  strategy:
    {{- if eq .Values.gateways.antiAffinity "required" }}
    # An additional pod may find no free machine.
    rollingUpdate: { maxUnavailable: 1, maxSurge: 0 }
    {{- else }}
    rollingUpdate: { maxUnavailable: 0, maxSurge: 1 }
    {{- end }}
  selector:
    matchLabels:
      {{- include "seata.selector" $pods | nindent 6 }}
  template:
    {{- include "seata.pod" $pods | nindent 4 }}
---
{{ include "seata.budget" $pods }}
{{- end }}

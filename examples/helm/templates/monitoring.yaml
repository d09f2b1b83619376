{{- $monitoring := .Values.monitoring }}
{{- $labels := merge (include "seata.labels" (list . "monitoring") | fromYaml) $monitoring.labels }}
{{- if $monitoring.serviceMonitor }}
{{- /* The chart cannot read an access file that is in a Secret of the user. */}}
{{- $access := .Values.access }}
{{- $inFile := dig "open" list ($access.file | default dict) }}
{{- if not (or $monitoring.tokenSecret $access.existingSecret (include "seata.isOpen" (list . "metrics")) (has "metrics" $inFile) (has "all" $inFile)) }}
{{- fail "the metrics need a login: set monitoring.tokenSecret, or add metrics to the value open, as in --set 'open={metrics}'" }}
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ quote (include "seata.name" .) }}
  labels: {{ toJson $labels }}
spec:
  # Rules and dashboards take the processes of one job for one cluster.
  jobLabel: app.kubernetes.io/instance
  selector:
    matchLabels:
      app.kubernetes.io/name: fastify-seata
      app.kubernetes.io/instance: {{ quote (include "seata.name" .) }}
  endpoints:
    - port: {{ include "seata.httpPortName" . }}
      interval: {{ $monitoring.interval }}
      {{- with $monitoring.tokenSecret }}
      authorization:
        credentials: { name: {{ quote . }}, key: token }
      {{- end }}
      {{- with .Values.tls.existingSecret }}
      scheme: https
      tlsConfig:
        serverName: {{ $monitoring.serverName | default (printf "%s.%s.svc" (include "seata.name" $) $.Release.Namespace) | quote }}
        ca: { secret: { name: {{ quote . }}, key: ca.crt } }
        {{- if eq $.Values.tls.mode "verified" }}
        cert: { secret: { name: {{ quote . }}, key: tls.crt } }
        keySecret: { name: {{ quote . }}, key: tls.key }
        {{- end }}
      {{- end }}
{{- end }}
{{- if $monitoring.rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ quote (include "seata.name" .) }}
  labels: {{ toJson $labels }}
spec:
  {{- .Files.Get "rules.yml" | required "the chart lacks rules.yml" | nindent 2 }}
{{- end }}

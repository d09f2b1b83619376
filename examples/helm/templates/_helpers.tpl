{{/* The name of the Service, with which the names of all other objects begin. */}}
{{- define "seata.name" -}}
{{ .Values.fullnameOverride | default .Release.Name }}
{{- end }}

{{/* The options that may hold a password, as YAML. Blocks and keys with dots are settings of Seata's server. */}}
{{- define "seata.secretOptions" -}}
{{- range $key, $value := .Values.options }}
{{- if or (kindIs "map" $value) (regexMatch "(?i)[.]|^registry$|^alert.?(url|secret)$|cluster.?key$|password$" $key) }}
{{ dict $key $value | toYaml }}
{{- end }}
{{- end }}
{{- end }}

{{/* The option shutdownWait in seconds, and at least its default. */}}
{{- define "seata.shutdownWait" -}}
{{- $most := 13 }}
{{- $units := dict "" 1 "ms" 0.001 "s" 1 "m" 60 "min" 60 "h" 3600 }}
{{- /* In JSON, one pattern finds every spelling, and Seata's transport.shutdown.wait with dots or as a block. */}}
{{- range regexFindAll `shutdown[-_.":{]*wait":[^,}]*` (toJson .Values.options | lower | nospace) -1 }}
{{- $text := regexReplaceAll `^.*wait":|"|null` . "" }}
{{- if not (regexMatch `^(\d+(\.0*)?|\d+(\.\d+)?(ms|s|m|min|h)|pt(\d+[hms])+)?$` $text) }}
{{- fail (printf "options.shutdownWait is %s, but must be a whole number of seconds, or a duration such as 1.5m" $text) }}
{{- end }}
{{- $seconds := 0 }}
{{- range regexFindAll `[\d.]+[a-z]*` $text -1 }}
{{- $seconds = mulf (regexFind `[\d.]+` .) (get $units (regexFind `[a-z]+` .)) | addf $seconds }}
{{- end }}
{{- $most = max $most (ceil $seconds) }}
{{- end }}
{{- $most }}
{{- end }}

{{/* The labels by which pods are selected. Takes the root and a component. */}}
{{- define "seata.selector" -}}
app.kubernetes.io/name: fastify-seata
app.kubernetes.io/instance: {{ include "seata.name" (first .) | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{- define "seata.labels" -}}
{{ include "seata.selector" . }}
app.kubernetes.io/version: {{ (first .).Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ (first .).Release.Service }}
{{- end }}

{{/* Empty if the data is in a store outside of the pods. */}}
{{- define "seata.hasVolume" -}}
{{ if not (or .Values.store.url .Values.store.existingSecret) }}true{{ end }}
{{- end }}

{{/* The component that serves clients. */}}
{{- define "seata.front" -}}
{{ get (dict "single" "single" "peers" "peer") .Values.mode | default "gateway" }}
{{- end }}

{{/* Where transactions and locks are kept. */}}
{{- define "seata.location" -}}
{{ if eq .Values.mode "java" }}java-servers{{ else if include "seata.hasVolume" . }}{{ .Values.mode }}-volume{{ else }}external-store{{ end }}
{{- end }}

{{/* The pod whose volume is backed up and restored. */}}
{{- define "seata.firstPod" -}}
{{ include "seata.name" . }}{{ if eq .Values.mode "cluster" }}-node{{ end }}-0
{{- end }}

{{- define "seata.claim" -}}
accessModes: [ReadWriteOnce]
{{- with .Values.persistence.storageClass }}
storageClassName: {{ quote . }}
{{- end }}
resources:
  requests: { storage: {{ .Values.persistence.size }} }
{{- end }}

{{/* Empty if the nodes, or the single process, are stopped. */}}
{{- define "seata.runs" -}}
{{- $stop := .Values.stop | default "" -}}
{{ if not (or .Values.restore (eq $stop "all") (and $stop (eq .Values.mode "single"))) }}true{{ end }}
{{- end }}

{{/* The full names of all nodes. A pod finds its own in its hosts file, also while DNS still has an earlier address. */}}
{{- define "seata.links" -}}
{{- range $i := until (int .Values.nodes.replicas) -}}
{{ if $i }},{{ end }}{{ include "seata.name" $ }}-node-{{ $i }}.{{ include "seata.name" $ }}-nodes.{{ $.Release.Namespace }}.svc.{{ $.Values.clusterDomain }}:{{ $.Values.ports.link }}
{{- end -}}
{{- end }}

{{/* A variable from a Secret. Takes the root, the variable, the values with `existingSecret`, the key there, and the key in our own Secret. */}}
{{- define "seata.secretVariable" -}}
{{- $existing := (index . 2).existingSecret -}}
- name: {{ index . 1 }}
  valueFrom:
    secretKeyRef:
      name: {{ $existing | default (include "seata.name" (first .)) | quote }}
      key: {{ if $existing }}{{ index . 3 }}{{ else }}{{ index . 4 }}{{ end }}
{{- end }}

{{/* The name of a Service's port for HTTP. A service mesh takes the protocol from it, so it must not deny TLS. */}}
{{- define "seata.httpPortName" -}}
{{ if not .Values.tls.existingSecret }}http{{ else if eq .Values.tls.mode "optional" }}tcp-http{{ else }}https{{ end }}
{{- end }}

{{/* The names of our own Services, and those of the option allowedHosts, which this variable would otherwise hide. */}}
{{- define "seata.hosts" -}}
{{- $hosts := list }}
{{- $name := include "seata.name" . }}
{{- range $service := ternary (list $name (print $name "-nodes")) (list $name) (eq .Values.mode "cluster") }}
{{- $short := printf "%s.%s" $service $.Release.Namespace }}
{{- $hosts = concat $hosts (list $service $short (print $short ".svc") (print $short ".svc." $.Values.clusterDomain)) }}
{{- end }}
{{- range $key, $value := .Values.options }}
{{- if and $value (regexMatch "(?i)^(seata[.])?allowed.?hosts$" $key) }}{{ $hosts = append $hosts (join "," $value) }}{{ end }}
{{- end }}
{{- join "," $hosts }}
{{- end }}

{{/* Takes the root, and the kind of probe. The kubelet has no client certificate. */}}
{{- define "seata.probe" -}}
{{- $tls := (first .).Values.tls -}}
{{- if and $tls.existingSecret (eq $tls.mode "verified") -}}
tcpSocket: { port: http }
{{- else -}}
httpGet: { path: "/health?probe={{ last . }}", port: http, scheme: {{ if $tls.existingSecret }}HTTPS{{ else }}HTTP{{ end }} }
{{- end -}}
{{- end }}

{{/* Maintenance takes one pod at a time. Takes the root and the component. */}}
{{- define "seata.budget" -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "seata.name" (first .) }}-{{ last . }}
  labels:
    {{- include "seata.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "seata.selector" . | nindent 6 }}
{{- end }}

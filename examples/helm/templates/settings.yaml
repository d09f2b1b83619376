{{- $name := .Release.Name }}
{{- if and .Values.store.moreUrls (or (ne .Values.mode "cluster") (not .Values.store.url)) }}
{{- fail "store.moreUrls needs the mode cluster, and store.url" }}
{{- end }}
{{- if and .Values.access.file (hasKey .Values.access.file "open") (not (has "health" .Values.access.file.open)) }}
{{- fail "access.file.open must include health, for the probes" }}
{{- end }}
{{- if and .Values.options.advertise (eq .Values.mode "cluster") }}
{{- fail "options.advertise would apply to the links of all nodes: in a cluster, each pod advertises its own address" }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ quote $name }}
  labels:
    {{- include "seata.labels" (list . "settings") | nindent 4 }}
data:
  seata.yml: {{ toYaml .Values.options | quote }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ quote $name }}
  labels:
    {{- include "seata.labels" (list . "settings") | nindent 4 }}
data:
  {{- if not .Values.clusterKey.existingSecret }}
  {{- $earlier := dig "data" "cluster-key" "" (lookup "v1" "Secret" .Release.Namespace $name) }}
  cluster-key: {{ .Values.clusterKey.value | b64enc | default $earlier | default (randAlphaNum 48 | b64enc) | quote }}
  {{- end }}
  {{- with .Values.store.url }}
  store: {{ b64enc . | quote }}
  {{- end }}
  {{- with .Values.store.moreUrls }}
  more-stores: {{ join " " . | b64enc | quote }}
  {{- end }}
  {{- with .Values.upstream.url }}
  upstream: {{ b64enc . | quote }}
  {{- end }}
  {{- with .Values.access.file }}
  access.yml: {{ toYaml . | b64enc | quote }}
  {{- end }}

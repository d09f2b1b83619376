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
{{- /* The variables of the pods would win over these options, or a secret would end up in the ConfigMap. */}}
{{- $values := dict "kv" "store.url" "stores" "store.moreUrls" "clusterKey" "clusterKey.value" "upstream" "upstream.url" "port" "ports.seata" "httpPort" "ports.http" "link" "ports.link" "etcdPort" "ports.etcd" }}
{{- range $option, $value := $values }}
{{- if hasKey $.Values.options $option }}
{{- fail (printf "set %s instead of options.%s" $value $option) }}
{{- end }}
{{- end }}
{{- /* Kubernetes makes a label of the name of a StatefulSet and a hash. If that is too long, it creates no pods. */}}
{{- if gt (len $name) 47 }}
{{- fail "the name of the release may have at most 47 characters" }}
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

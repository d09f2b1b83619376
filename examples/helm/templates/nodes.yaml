{{- if eq .Values.mode "cluster" }}{{ include "seata.checkNodeCount" . }}{{ end }}
{{- if and (has .Values.mode (list "single" "cluster")) (not .Values.restore) }}
{{- $isCluster := eq .Values.mode "cluster" }}
{{- $pods := list . ($isCluster | ternary "node" "single") }}
{{- $name := include "seata.name" . }}
{{- $set := $isCluster | ternary (print $name "-node") $name }}
{{- $existing := lookup "apps/v1" "StatefulSet" .Release.Namespace $set }}
{{- range dig "spec" "volumeClaimTemplates" list $existing }}
{{- $sizes := list .spec.resources.requests.storage $.Values.persistence.size | uniq | join " to " }}
{{- /* Sizes in different units may be equal, which Kubernetes decides. */}}
{{- if regexMatch "^[0-9]+Gi to [0-9]+Gi$" $sizes }}
{{- fail (printf "Helm alone cannot change persistence.size from %s. See \"Enlarge the volumes\" in docs/guides/operate/kubernetes.md" $sizes) }}
{{- end }}
{{- end }}
{{- $count := $isCluster | ternary (int .Values.nodes.replicas) 1 }}
{{- $template := include "seata.countedPod" (append $pods $count) }}
{{- $strategy := .Values.nodes.updateStrategy | default "RollingUpdate" }}
{{- $rollout := print $strategy $template | sha256sum }}
{{- $replacesPods := and (eq $strategy "RollingUpdate") (ne $rollout (dig "metadata" "annotations" "checksum/rollout" "" $existing)) }}
{{- if and $isCluster $replacesPods (include "seata.runs" .) }}
{{- include "seata.checkRollout" (list . $set) }}
{{- end }}
# A node gets its fragments back by its name, and only one process at a time may use a volume.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ quote $set }}
  labels:
    {{- include "seata.labels" $pods | nindent 4 }}
  annotations: { checksum/rollout: {{ quote $rollout }} }
spec:
  serviceName: {{ $isCluster | ternary (print $name "-nodes") $name | quote }}
  replicas: {{ if include "seata.runs" . }}{{ $count }}{{ else }}0{{ end }}
  updateStrategy: { type: {{ $strategy }} }
  {{- if $isCluster }}
  # A new cluster begins when all nodes have started. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  # Lets a restarted node get its fragments back before the next one is replaced.
  minReadySeconds: 10
  {{- else }}
  # With OrderedReady, a broken pod is never replaced. An existing StatefulSet cannot change its policy.
  podManagementPolicy: {{ dig "spec" "podManagementPolicy" (.Values.podManagementPolicy | default "Parallel") $existing }}
  {{- end }}
  selector:
    matchLabels:
      {{- include "seata.selector" $pods | nindent 6 }}
  template:
    {{- $template | nindent 4 }}
  {{- if include "seata.hasVolume" . }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        {{- include "seata.claim" . | nindent 8 }}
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
    - { name: {{ include "seata.httpPortName" . }}, port: {{ .Values.ports.http }}, targetPort: http }
---
{{ include "seata.budget" $pods }}
{{- /* An upgrade with --reuse-values may lack the value. */}}
{{- if and (include "seata.hasVolume" .) (ne (toString .Values.networkPolicy) "false") }}
---
# Only the nodes and their backups have any business with etcd, which may lack TLS.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}-nodes
  labels:
    {{- include "seata.labels" $pods | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "seata.selector" $pods | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        {{- range list "node" "backup" }}
        - podSelector:
            matchLabels:
              {{- include "seata.selector" (list $ .) | nindent 14 }}
        {{- end }}
    # Gateways in apps, and Prometheus, may be anywhere. The cluster key and `access` protect these ports.
    - ports: [{ port: {{ .Values.ports.link }} }, { port: {{ .Values.ports.http }} }]
{{- end }}
{{- end }}
{{- end }}

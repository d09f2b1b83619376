{{/* The variables of a process. Takes the root and the component. */}}
{{- define "seata.env" -}}
{{- $root := first . -}}
{{- $component := last . -}}
{{- $v := $root.Values -}}
- { name: XDG_CACHE_HOME, value: /tmp }
- { name: XDG_STATE_HOME, value: {{ if and (eq $component "single") (include "seata.hasVolume" $root) }}/data{{ else }}/tmp{{ end }} }
- { name: SEATA_CONFIG, value: "/etc/seata/options/seata.yml{{ if include "seata.secretOptions" $root }},/etc/seata/secret-options/seata.yml{{ end }}" }
- { name: SEATA_HOST, value: "{{ if $v.ipv6 }}::{{ else }}0.0.0.0{{ end }}" }
- { name: SEATA_HTTP_PORT, value: "{{ $v.ports.http }}" }
- { name: SEATA_ALLOWED_HOSTS, value: {{ include "seata.hosts" $root | quote }} }
{{- if include "seata.hasKey" $root }}
{{ include "seata.secretVariable" (list $root "SEATA_CLUSTER_KEY" $v.clusterKey "cluster-key" "cluster-key") }}
{{- end }}

{{- /* Not in the file of options, which the pods of an earlier version read too when they restart. */}}
{{- with $v.open }}
- { name: SEATA_OPEN, value: {{ join "," . | quote }} }
{{- end }}

{{- if and (ne $component "gateway") (not $v.restore) (not $v.discardData) }}
- name: DATA_LOCATION
  valueFrom: { configMapKeyRef: { name: {{ include "seata.name" $root }}-data, key: {{ include "seata.location" $root }} } }
{{- end }}

{{- if eq $component "peer" }}
{{- if include "seata.hasVolume" $root }}
{{- fail "the mode peers needs store.url or store.existingSecret" }}
{{- end }}
- { name: SEATA_PEERS, value: "true" }
- { name: SEATA_PEER_LINK, value: "{{ if $v.ipv6 }}[::]{{ else }}0.0.0.0{{ end }}:{{ $v.ports.link }}" }
{{- else if ne $component "single" }}
- { name: SEATA_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
{{- end }}

{{- if eq $component "node" }}
- { name: SEATA_LINK, value: "{{ if $v.ipv6 }}[::]{{ else }}0.0.0.0{{ end }}:{{ $v.ports.link }}" }
{{- else }}
- { name: SEATA_PORT, value: "{{ $v.ports.seata }}" }
{{- if or $v.upstream.url $v.upstream.existingSecret }}
{{ include "seata.secretVariable" (list $root "SEATA_UPSTREAM" $v.upstream "url" "upstream") }}
{{- else if eq $v.mode "java" }}
{{- fail "the mode java needs upstream.url or upstream.existingSecret" }}
{{- end }}
{{- end }}

{{- if eq $component "gateway" }}
{{- if eq $v.mode "cluster" }}
- { name: SEATA_NODES, value: {{ include "seata.links" $root | quote }} }
{{- end }}
{{- else if not (include "seata.hasVolume" $root) }}
{{ include "seata.secretVariable" (list $root "SEATA_KV" $v.store "url" "store") }}
{{- if eq $component "node" }}
{{ include "seata.secretVariable" (list $root "SEATA_STORES" $v.store "more-urls" "more-stores") }}
      optional: true
{{- end }}
{{- else if eq $component "node" }}
- { name: SEATA_KV, value: "etcd:/data/etcd" }
- { name: SEATA_JOIN, value: {{ include "seata.links" $root | quote }} }
- { name: SEATA_ETCD_PORT, value: "{{ $v.ports.etcd }}" }
{{- if eq (include "seata.etcdTls" $root) "own" }}
- { name: SEATA_ETCD_TLS, value: /etc/seata/etcd }
{{- if and (not $v.restore) (not $v.discardData) }}
- name: DATA_CERTIFICATE
  valueFrom: { configMapKeyRef: { name: {{ include "seata.name" $root }}-data, key: etcd-certificate } }
{{- end }}
{{- end }}
{{- else }}
- { name: SEATA_KV, value: "sqlite:/data/sqlite" }
{{- end }}

{{- /* The address is a part of every XID, and has room for 44 characters. Otherwise it is that of the pod. */}}
{{- $service := printf "%s.%s:%d" (include "seata.name" $root) $root.Release.Namespace (int $v.ports.seata) }}
{{- if and (eq $component "single") (le (len $service) 44) (not $v.options.advertise) }}
- { name: SEATA_ADVERTISE, value: {{ quote $service }} }
{{- end }}

{{- if and (has $component (list "peer" "gateway")) (not (regexMatch `(?i)"discovery[-_ ]?address":"[^"]` (toJson $v.options))) }}
- { name: SEATA_DISCOVERY_ADDRESS, value: "{{ include "seata.name" $root }}.{{ $root.Release.Namespace }}:{{ $v.ports.http }}" }
{{- end }}

{{- if or $v.access.existingSecret $v.access.file }}
- { name: SEATA_ACCESS, value: /etc/seata/access/access.yml }
{{- end }}

{{- if $v.tls.existingSecret }}
- { name: SEATA_TLS, value: {{ $v.tls.mode }} }
- { name: SEATA_TLS_CERT, value: /etc/seata/tls/tls.crt }
- { name: SEATA_TLS_KEY, value: /etc/seata/tls/tls.key }
- { name: SEATA_TLS_CA, value: /etc/seata/tls/ca.crt }
{{- if ne $component "node" }}
- { name: SEATA_TLS_CLIENTS, value: {{ $v.tls.clients }} }
{{- end }}
{{- end }}

{{- with $v.env }}
{{ toYaml . }}
{{- end }}
{{- end }}

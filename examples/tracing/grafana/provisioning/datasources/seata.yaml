apiVersion: 1
datasources:
  - name: Prometheus
    uid: prometheus
    type: prometheus
    url: http://prometheus:9090
    isDefault: true
    # A point of a latency panel leads to its trace.
    jsonData: { timeInterval: 5s, exemplarTraceIdDestinations: [{ name: trace_id, datasourceUid: jaeger }] }
  - { name: Jaeger, uid: jaeger, type: jaeger, url: http://jaeger:16686 }

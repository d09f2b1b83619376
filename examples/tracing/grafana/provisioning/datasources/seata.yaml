apiVersion: 1
datasources:
  - name: Prometheus
    uid: prometheus
    type: prometheus
    url: http://prometheus:9090
    isDefault: true
    jsonData:
      timeInterval: 5s
      # A point of a latency panel leads to its trace. With one $, Grafana would look for an environment variable.
      exemplarTraceIdDestinations:
        - { name: trace_id, urlDisplayLabel: Show the trace, url: "/d/seata-trace?var-trace=$${__value.raw}" }
  - { name: Jaeger, uid: jaeger, type: jaeger, url: http://jaeger:16686 }

# An OpenTelemetry Collector that derives the service graph, and the metrics for the dashboard "Seata span metrics".
# Add the exporter of your tracing backend to the pipeline "traces".
service:
  pipelines:
    traces: { receivers: [otlp], exporters: [span_metrics, service_graph] }
    metrics: { receivers: [span_metrics, service_graph], exporters: [prometheus] }
  telemetry: { metrics: { level: none } }

receivers:
  otlp: { protocols: { http: { endpoint: "0.0.0.0:4318" } } }

connectors:
  span_metrics:
    metrics_flush_interval: 5s
    histogram:
      unit: s
      explicit: { buckets: [200us, 500us, 1ms, 2ms, 5ms, 10ms, 20ms, 50ms, 100ms, 200ms, 500ms, 1s, 2s, 5s, 10s, 30s, 60s] }
    exemplars: { enabled: true }
    dimensions: [{ name: seata.application.id }, { name: seata.cause }, { name: seata.outline }, { name: seata.resource.id }]
  service_graph:
    metrics_flush_interval: 5s
    # Both spans of a call must arrive within this time, and SDKs send theirs every 5 s by default.
    store: { ttl: 15s, max_items: 100000 }
    virtual_node_peer_attributes: [peer.service, db.system.name, seata.node]

exporters:
  # Only OpenMetrics has exemplars.
  prometheus: { endpoint: "0.0.0.0:8889", enable_open_metrics: true }

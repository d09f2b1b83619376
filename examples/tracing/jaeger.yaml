# Jaeger 2 keeps traces in memory, and derives metrics from their spans, which Prometheus scrapes for the dashboard "Seata span metrics".
service:
  extensions: [jaeger_storage, jaeger_query]
  pipelines:
    traces: { receivers: [otlp], processors: [batch], exporters: [jaeger_storage_exporter, spanmetrics] }
    metrics: { receivers: [spanmetrics], exporters: [prometheus] }
  telemetry: { metrics: { level: none } }

receivers:
  otlp: { protocols: { http: { endpoint: "0.0.0.0:4318" } } }

processors:
  batch: {}

connectors:
  spanmetrics:
    metrics_flush_interval: 5s
    histogram:
      unit: s
      explicit: { buckets: [200us, 500us, 1ms, 2ms, 5ms, 10ms, 20ms, 50ms, 100ms, 200ms, 500ms, 1s, 2s, 5s, 10s, 30s, 60s] }
    exemplars: { enabled: true }
    dimensions:
      - name: seata.application.id
      - name: seata.cause
      - name: seata.outline
      - name: seata.resource.id

exporters:
  jaeger_storage_exporter: { trace_storage: memory }
  # Only OpenMetrics has exemplars.
  prometheus: { endpoint: "0.0.0.0:8889", enable_open_metrics: true }

extensions:
  jaeger_storage: { backends: { memory: { memory: { max_traces: 100000 } } } }
  jaeger_query:
    storage: { traces: memory }
    http: { endpoint: "0.0.0.0:16686" }
    grpc: { endpoint: "127.0.0.1:16685" }

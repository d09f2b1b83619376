# Adds Jaeger, Prometheus and Grafana to the cluster of examples/compose. Paths are relative to that folder, because .env names its file first.
x-traced: &traced
  OTEL_EXPORTER_OTLP_ENDPOINT: http://jaeger:4318
  SEATA_CONSOLE_URL: http://127.0.0.1:7091/ui/
x-gateway: &gateway
  <<: *traced
  SEATA_TRACE_URL: http://127.0.0.1:16686/trace/{trace}

services:
  node1: { environment: { <<: *traced } }
  node2: { environment: { <<: *traced } }
  node3: { environment: { <<: *traced } }
  gateway1: { environment: { <<: *gateway, SEATA_NAME: gateway1 } }
  gateway2: { environment: { <<: *gateway, SEATA_NAME: gateway2 } }

  jaeger:
    image: jaegertracing/jaeger:2.12.0
    restart: unless-stopped
    command: --config /etc/jaeger/jaeger.yaml
    volumes: ["../tracing/jaeger.yaml:/etc/jaeger/jaeger.yaml:ro"]
    ports: ["127.0.0.1:16686:16686"]

  prometheus:
    image: prom/prometheus:v3.5.0
    restart: unless-stopped
    command: --config.file=/etc/prometheus/prometheus.yml --storage.tsdb.path=/prometheus --enable-feature=exemplar-storage
    volumes:
      - ../tracing/prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ../prometheus/rules.yml:/etc/prometheus/rules.yml:ro
    ports: ["127.0.0.1:9090:9090"]

  grafana:
    image: grafana/grafana:13.2.3
    restart: unless-stopped
    # Read-only, and published on this machine only.
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_ANONYMOUS_ORG_ROLE: Viewer
    volumes:
      - ../tracing/grafana/provisioning:/etc/grafana/provisioning:ro
      - ../tracing/grafana/dashboards:/var/lib/grafana/dashboards:ro
    ports: ["127.0.0.1:3000:3000"]

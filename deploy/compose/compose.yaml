# needle on one machine, with Prometheus and Grafana. See docs/compose.md.
#
#     sh init.sh && docker compose up --detach
name: needle

services:
  needle:
    extends: { file: base.yaml, service: needle }
    command: [serve]
    ports: ["127.0.0.1:4317:4317", "127.0.0.1:4318:4318", "127.0.0.1:7117:7117"]
    volumes: ["data:/data"]

  prometheus:
    extends: { file: base.yaml, service: prometheus }
    volumes: ["./prometheus/single.yaml:/etc/prometheus/prometheus.yml:ro"]

  grafana:
    extends: { file: base.yaml, service: grafana }
    environment: { NEEDLE_URL: "http://needle:7117" }

secrets:
  admin: { file: tokens/admin }
  ingest: { file: tokens/ingest }
  read: { file: tokens/read }

volumes:
  data:
  grafana:
  prometheus:

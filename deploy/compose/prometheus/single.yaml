global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [/etc/prometheus/rules.yaml]

scrape_configs:
  - job_name: needle
    authorization: { credentials_file: /run/secrets/read }
    static_configs:
      - targets: ["needle:7117"]

  # For the service graph of Grafana.
  - job_name: needle-spans
    metrics_path: /metrics/spans
    authorization: { credentials_file: /run/secrets/read }
    static_configs:
      - targets: ["needle:7117"]

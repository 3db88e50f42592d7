apiVersion: 1

providers:
  - name: needle
    type: file
    options: { path: /etc/grafana/dashboards }

{{- $job := print .Release.Namespace "/" (include "needle.name" .) }}
{{- with .Values.monitoring.podMonitor }}
{{- if .enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  {{- include "needle.metadata" (list $ "") | nindent 2 }}
    {{- with .labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels: {{- include "needle.servers" $ | nindent 6 }}
  podMetricsEndpoints:
    - port: http
      path: /metrics
      scheme: {{ include "needle.scheme" $ }}
      authorization:
        credentials: { name: {{ include "needle.tokenSecret" $ }}, key: read }
      {{- if $.Values.tls.enabled }}
      tlsConfig:
        serverName: {{ include "needle.name" $ }}.{{ $.Release.Namespace }}.svc
        ca:
          secret: { name: {{ include "needle.tlsSecret" $ }}, key: ca.crt }
      {{- end }}
      relabelings:
        - { action: replace, targetLabel: job, replacement: {{ $job }} }
        - { action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name] }
        - action: replace
          targetLabel: component
          sourceLabels: [__meta_kubernetes_pod_label_app_kubernetes_io_component]
{{- end }}
{{- end }}
{{- with .Values.monitoring.rules }}
{{- if .enabled }}
{{- $rules := $.Files.Get "files/rules.yaml" | replace `job="needle"` (printf "job=%q" $job) }}
{{- $link := printf "runbook_url: %s/" (trimSuffix "/" .manualUrl) }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "needle.metadata" (list $ "") | nindent 2 }}
    {{- with .labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec: {{- replace "runbook_url: docs/" $link $rules | nindent 2 }}
{{- end }}
{{- end }}
{{- with .Values.monitoring.dashboard }}
{{- if .enabled }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "needle.metadata" (list $ "-dashboard") | nindent 2 }}
    {{- with .labels }}{{ toYaml . | nindent 4 }}{{ end }}
data:
  needle.json: | {{- $.Files.Get "files/dashboard.json" | nindent 4 }}
{{- end }}
{{- end }}

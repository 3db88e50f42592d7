{{- /* Settings can hold secrets, such as the address of a webhook. */}}
apiVersion: v1
kind: Secret
metadata: {{- include "needle.metadata" (list . "-settings") | nindent 2 }}
data:
  needle.toml: {{ include "needle.settings" . | b64enc }}
  {{- with .Values.alertRules }}
  rules.toml: {{ b64enc . }}
  {{- end }}
  {{- with .Values.cluster.catalog.ca }}
  catalog-ca.pem: {{ b64enc . }}
  {{- end }}

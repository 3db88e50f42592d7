{{- /* In `helm template`, `lookup` finds nothing (Helm's "Template Functions and Pipelines"). */}}
{{- if not .Values.tokens.existingSecret }}
{{- $stored := lookup "v1" "Secret" .Release.Namespace (include "needle.tokenSecret" .) }}
apiVersion: v1
kind: Secret
metadata:
  {{- include "needle.metadata" (list . "-tokens") | nindent 2 }}
  annotations: {{- include "needle.keep" . | nindent 4 }}
data:
  {{- range list "admin" "ingest" "read" "peer" }}
  {{ . }}: {{ dig "data" . (randAlphaNum 48 | b64enc) $stored }}
  {{- end }}
{{- end }}

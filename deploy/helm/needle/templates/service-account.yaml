{{- if .Values.serviceAccount.create }}
{{- $metadata := include "needle.metadata" (list . "") | fromYaml }}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- set $metadata "name" (include "needle.serviceAccount" .) | toYaml | nindent 2 }}
  annotations: {{- toYaml .Values.serviceAccount.annotations | nindent 4 }}
automountServiceAccountToken: false
{{- end }}

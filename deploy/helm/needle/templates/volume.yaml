{{- /* An upgrade can enlarge a claim, but cannot change the claim template of a StatefulSet. */}}
{{- if and (eq .Values.mode "single") (not .Values.single.persistence.existingClaim) }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  {{- include "needle.metadata" (list . "-data") | nindent 2 }}
  annotations: {{- include "needle.keep" . | nindent 4 }}
spec:
  accessModes: [ReadWriteOnce]
  {{- with .Values.single.persistence.storageClass }}
  storageClassName: {{ . }}
  {{- end }}
  resources:
    requests: { storage: {{ .Values.single.persistence.size }} }
{{- end }}

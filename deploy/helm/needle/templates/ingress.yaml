{{- if .Values.ingress.enabled }}
{{- $url := urlParse .Values.externalUrl }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  {{- include "needle.metadata" (list . "") | nindent 2 }}
  annotations: {{- toYaml .Values.ingress.annotations | nindent 4 }}
spec:
  {{- with .Values.ingress.className }}
  ingressClassName: {{ . }}
  {{- end }}
  {{- with .Values.ingress.tlsSecret }}
  tls:
    - { secretName: {{ . }}, hosts: [{{ $url.hostname }}] }
  {{- end }}
  rules:
    - host: {{ $url.hostname }}
      http:
        paths:
          - path: {{ $url.path | default "/" }}
            pathType: Prefix
            backend:
              service: { name: {{ include "needle.name" . }}, port: { name: http } }
{{- end }}

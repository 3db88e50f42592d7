{{- $isCluster := eq .Values.mode "cluster" }}
{{- $scheme := include "needle.scheme" . }}
{{- range $role, $service := .Values.services }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "needle.metadata" (list $ (ternary "" "-ingest" (eq $role "query"))) | nindent 2 }}
  annotations: {{- toYaml $service.annotations | nindent 4 }}
spec:
  type: {{ $service.type }}
  {{- if not $isCluster }}
  {{- /* With a full disk the only pod is not ready, but answers queries and tells senders why. */}}
  publishNotReadyAddresses: true
  {{- end }}
  selector:
    {{- include "needle.servers" $ | nindent 4 }}
    app.kubernetes.io/component: {{ ternary $role "single" $isCluster }}
  ports:
    - { name: http, port: 7117, targetPort: http, appProtocol: {{ $scheme }} }
    {{- if eq $role "ingest" }}
    - { name: otlp-http, port: 4318, targetPort: otlp-http, appProtocol: {{ $scheme }} }
    - name: otlp-grpc
      port: 4317
      targetPort: otlp-grpc
      appProtocol: {{ ternary "https" "kubernetes.io/h2c" $.Values.tls.enabled }}
    {{- end }}
{{- end }}
---
apiVersion: v1
kind: Service
metadata: {{- include "needle.metadata" (list . "-peers") | nindent 2 }}
spec:
  clusterIP: None
  {{- /* Otherwise only a ready pod has a host name ("DNS for Services and Pods"). */}}
  publishNotReadyAddresses: true
  selector: {{- include "needle.servers" . | nindent 4 }}
  ports:
    - { name: peer, port: 7118 }

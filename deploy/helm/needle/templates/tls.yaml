{{- /*
The certificate is issued again if its names change or its Secret is deleted. The CA stays, so that
clients need no change. No pod gets the key of the CA.
*/}}
{{- if and .Values.tls.enabled (not .Values.tls.existingSecret) }}
{{- $name := include "needle.name" . }}
{{- $names := list "localhost" (print "*." (include "needle.peerDomain" .)) }}
{{- range list $name (print $name "-ingest") }}
{{- $host := print . "." $.Release.Namespace }}
{{- $full := print $host ".svc." $.Values.clusterDomain }}
{{- $names = concat $names (list . $host (print $host ".svc") $full) }}
{{- end }}
{{- $names = concat $names .Values.tls.extraNames }}

{{- $ca := dict }}
{{- with (lookup "v1" "Secret" .Release.Namespace (print $name "-ca")).data }}
{{- $ca = buildCustomCert (get . "tls.crt") (get . "tls.key") }}
{{- else }}
{{- $ca = genCA (print $name " CA") 3650 }}
{{- end }}

{{- $checksum := print $ca.Cert $names | sha256sum }}
{{- $stored := lookup "v1" "Secret" .Release.Namespace (print $name "-tls") }}
{{- $data := $stored.data }}
{{- if ne $checksum (dig "metadata" "annotations" "checksum/request" "" $stored) }}
{{- $own := genSignedCert $name (list "127.0.0.1") $names 730 $ca }}
{{- $data = dict "tls.crt" (b64enc $own.Cert) "tls.key" (b64enc $own.Key) }}
{{- end }}
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata:
  {{- include "needle.metadata" (list . "-ca") | nindent 2 }}
  annotations: {{- include "needle.keep" . | nindent 4 }}
data:
  tls.crt: {{ b64enc $ca.Cert }}
  tls.key: {{ b64enc $ca.Key }}
---
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata:
  {{- include "needle.metadata" (list . "-tls") | nindent 2 }}
  annotations:
    {{- include "needle.keep" . | nindent 4 }}
    checksum/request: {{ quote $checksum }}
data: {{- set $data "ca.crt" (b64enc $ca.Cert) | toYaml | nindent 2 }}
{{- end }}

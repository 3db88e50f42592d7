{{/* A StatefulSet adds a role and a hash to this name, in a label of at most 63 characters. */}}
{{- define "needle.name" -}}
{{- $name := .Release.Name -}}
{{- if not (contains "needle" $name) }}{{ $name = print $name "-needle" }}{{ end -}}
{{- if gt (len $name) 45 }}{{ fail "the release name is too long: use 38 characters" }}{{ end -}}
{{- $name -}}
{{- end }}

{{/* Selects the pods of all servers, but not those of the agent. */}}
{{- define "needle.servers" -}}
app.kubernetes.io/name: needle
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "needle.agents" -}}
app.kubernetes.io/name: needle-agent
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* Takes the root and a suffix of the name. It ends with the labels, so that more can follow. */}}
{{- define "needle.metadata" -}}
{{- $ := first . -}}
name: {{ include "needle.name" $ }}{{ last . }}
namespace: {{ $.Release.Namespace | quote }}
labels:
  {{- include "needle.servers" $ | nindent 2 }}
  app.kubernetes.io/managed-by: {{ $.Release.Service }}
  helm.sh/chart: needle-{{ $.Chart.Version | replace "+" "_" }}
{{- end }}

{{/* Argo CD prunes an object despite Helm's policy (github.com/argoproj/argo-cd/issues/17819). */}}
{{- define "needle.keep" -}}
helm.sh/resource-policy: keep
argocd.argoproj.io/sync-options: Prune=false
{{- end }}

{{/* Takes the root and a tag, which may be empty. */}}
{{- define "needle.container" -}}
{{- $ := first . -}}
{{- $hint := "image.repository is not set: build deploy/Dockerfile, push it, and name it" -}}
{{- $tag := coalesce (last .) $.Values.image.tag $.Chart.AppVersion -}}
image: "{{ required $hint $.Values.image.repository }}:{{ $tag }}"
imagePullPolicy: {{ $.Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end }}

{{/* Takes the root and the values of a role or of the agent. */}}
{{- define "needle.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
{{- with (first .).Values.image.pullSecrets }}
imagePullSecrets: {{ toJson . }}
{{- end }}
{{- with pick (last .) "nodeSelector" "tolerations" "affinity" }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{- define "needle.serviceAccount" -}}
{{ .Values.serviceAccount.name | default (include "needle.name" .) }}
{{- end }}

{{- define "needle.tokenSecret" -}}
{{ .Values.tokens.existingSecret | default (print (include "needle.name" .) "-tokens") }}
{{- end }}

{{- define "needle.tlsSecret" -}}
{{ .Values.tls.existingSecret | default (print (include "needle.name" .) "-tls") }}
{{- end }}

{{- define "needle.scheme" -}}
{{ ternary "https" "http" .Values.tls.enabled }}
{{- end }}

{{- define "needle.ingestUrl" -}}
{{ include "needle.scheme" . }}://{{ include "needle.name" . }}-ingest.{{ .Release.Namespace }}.svc
{{- end }}

{{- define "needle.peerDomain" -}}
{{ include "needle.name" . }}-peers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* The settings file. A string of JSON is also one of TOML. */}}
{{- define "needle.settings" -}}
{{ .Values.settings }}
{{- range .Values.oidc.groups }}

[[oidc.groups]]
{{- range $key, $value := . }}
{{ $key }} = {{ toRawJson $value }}
{{- end }}
{{- end }}
{{ end }}

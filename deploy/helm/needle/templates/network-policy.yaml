{{- $policy := .Values.networkPolicy }}
{{- if $policy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- include "needle.metadata" (list . "") | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{- include "needle.servers" . | nindent 6 }}
  policyTypes: [Ingress{{ if $policy.restrictEgress }}, Egress{{ end }}]
  ingress:
    {{- /* The list is never empty, which would admit everybody (NetworkPolicyIngressRule). */}}
    - ports: [{ port: 7117 }, { port: 4317 }, { port: 4318 }]
      from:
        - podSelector:
            matchLabels: {{- include "needle.agents" . | nindent 14 }}
        {{- with $policy.clients }}{{ toYaml . | nindent 8 }}{{ end }}
    - ports: [{ port: 7118 }]
      from:
        - podSelector:
            matchLabels: {{- include "needle.servers" . | nindent 14 }}
  {{- if $policy.restrictEgress }}
  egress:
    - ports: [{ port: 53, protocol: UDP }, { port: 53, protocol: TCP }]
    - ports: [{ port: 7118 }]
      to:
        - podSelector:
            matchLabels: {{- include "needle.servers" . | nindent 14 }}
    {{- /* A policy cannot name a host, so these rules have only the ports of each address. */}}
    {{- range compact (list .Values.cluster.store.url .Values.cluster.catalog.url .Values.oidc.issuer) }}
    {{- $usual := ternary "5432" (ternary "80" "443" (contains "http://" .)) (hasPrefix "postgres" .) }}
    {{- $withoutIpv6 := regexReplaceAll "\\[.*?\\]" . "" }}
    - ports:
        {{- range regexFindAll ":[0-9]+" $withoutIpv6 -1 | uniq | default (list $usual) }}
        - port: {{ trimPrefix ":" . }}
        {{- end }}
    {{- end }}
    {{- with $policy.extraEgress }}{{ toYaml . | nindent 4 }}{{ end }}
  {{- end }}
{{- end }}

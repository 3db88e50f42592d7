{{- /* Refuses values that do not fit together. values.schema.json checks each by itself. */}}
{{- with .Values }}
{{- if and (eq .mode "cluster") (not (and .cluster.store.url .cluster.catalog.url)) }}
{{- fail "a cluster has no place for its data: set cluster.store.url and cluster.catalog.url" }}
{{- end }}
{{- if and (eq .mode "single") (or .cluster.store.url .cluster.catalog.url) }}
{{- fail "one machine uses no store and no catalog: set mode=cluster" }}
{{- end }}
{{- if regexMatch "://[^/@]*:[^/@]*@|[?&]password=" .cluster.catalog.url }}
{{- fail "cluster.catalog.url has a password: use cluster.catalog.passwordSecret" }}
{{- end }}
{{- if or .oidc.issuer .oidc.groups }}
{{- if not (and .oidc.issuer .oidc.clientId .oidc.clientSecret.name .oidc.groups .externalUrl) }}
{{- fail "sign-in needs externalUrl, and issuer, clientId, clientSecret.name and groups in oidc" }}
{{- end }}
{{- end }}
{{- if and .ingress.enabled (not .externalUrl) }}
{{- fail "the Ingress has no host: set externalUrl" }}
{{- end }}
{{- end }}

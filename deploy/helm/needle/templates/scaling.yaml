{{- /* One machine has no disruption budget, which would block every drain of its node. */}}
{{- if eq .Values.mode "cluster" }}
{{- range $role, $own := pick .Values.cluster "ingest" "index" "query" }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "needle.metadata" (list $ (print "-" $role)) | nindent 2 }}
spec:
  maxUnavailable: {{ $own.maxUnavailable }}
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- include "needle.servers" $ | nindent 6 }}
      app.kubernetes.io/component: {{ $role }}
{{- if $own.autoscaling.enabled }}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {{- include "needle.metadata" (list $ (print "-" $role)) | nindent 2 }}
spec:
  scaleTargetRef:
    apiVersion: apps/v1
    kind: StatefulSet
    name: {{ include "needle.name" $ }}-{{ $role }}
  minReplicas: {{ $own.replicas }}
  maxReplicas: {{ $own.autoscaling.maxReplicas }}
  metrics:
    - type: Resource
      resource:
        name: cpu
        target: { type: Utilization, averageUtilization: {{ $own.autoscaling.cpuPercent }} }
  {{- /* Merges and queries come in bursts, and a pod that ends takes its cache with it. */}}
  behavior:
    scaleDown:
      stabilizationWindowSeconds: 900
      policies: [{ type: Pods, value: 1, periodSeconds: 120 }]
{{- end }}
{{- end }}
{{- end }}

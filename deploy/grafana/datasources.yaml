# Data sources for Grafana's folder provisioning/datasources; see docs/grafana.md.
# Grafana replaces $NEEDLE_URL and $NEEDLE_TOKEN from its environment, and $$ by one $
# ("Provision Grafana" in its manual).
apiVersion: 1

datasources:
  - name: needle logs
    uid: needle-logs
    type: loki
    access: proxy
    url: $NEEDLE_URL
    jsonData:
      httpHeaderName1: Authorization
      derivedFields:
        # Without anchors, the expression also matches amzn_trace_id. Remove them for a Grafana that
        # compares names as text: before https://github.com/grafana/grafana/pull/96609 (late 2024).
        - name: Trace
          matcherType: label
          matcherRegex: ^trace_id$$
          datasourceUid: needle-traces
          url: $${__value.raw}
        # The data source of Jaeger also passes an id that is not hexadecimal.
        - name: Request
          matcherType: label
          matcherRegex: needle_journey
          datasourceUid: needle-jaeger
          url: $${__value.raw}
    secureJsonData: &token
      httpHeaderValue1: Bearer $NEEDLE_TOKEN

  - name: needle traces
    uid: needle-traces
    type: tempo
    access: proxy
    url: $NEEDLE_URL/tempo
    jsonData:
      httpHeaderName1: Authorization
      streamingEnabled:
        search: false
        metrics: false
      nodeGraph:
        enabled: true
      # The data source of the Prometheus that scrapes /metrics/spans.
      serviceMap:
        datasourceUid: prometheus
      tracesToLogsV2: &logs
        datasourceUid: needle-logs
        spanStartTimeShift: -5m
        spanEndTimeShift: 5m
        customQuery: true
        query: '{service_name=~".+"} | needle_journey="$${__trace.traceId}"'
    secureJsonData: *token

  - name: needle traces (Jaeger)
    uid: needle-jaeger
    type: jaeger
    access: proxy
    url: $NEEDLE_URL/jaeger
    jsonData:
      httpHeaderName1: Authorization
      nodeGraph:
        enabled: true
      tracesToLogsV2: *logs
    secureJsonData: *token

// How to send the first record, filled with the host that this page came from and the server's own
// ports.

export interface Snippet {
  name: string;
  about: string;
  text: string;
}

/** `grpcPort` is known as soon as the server has said where it listens. */
export function snippets(hostname: string, origin: string, grpcPort: string): Snippet[] {
  const host = hostname.includes(":") && !hostname.startsWith("[") ? `[${hostname}]` : hostname;
  // OTLP over HTTP is accepted where this page comes from, too.
  const grpc = `http://${host}:${grpcPort}`;
  const http = origin;
  return [
    {
      name: "curl",
      about: "One log line as JSON. No SDK needed; a request id is enough to be part of a journey.",
      text: `curl -s ${origin}/api/v1/logs \\
  -H 'content-type: application/json' \\
  -d '{"service":"hello","level":"info","message":"first light","request_id":"req-000001"}'`,
    },
    {
      name: "Files",
      about: "JSON or text logs, from files, folders or a pipe. needle detects their format.",
      text: `needle send --url ${origin} --service shop /var/log/shop/

kubectl logs -f deploy/shop | needle send --url ${origin} --service shop -`,
    },
    {
      name: "Collector",
      about:
        "Follows log files with the OpenTelemetry Collector (contrib). In an existing Collector, add only the exporter, to the pipelines of logs and traces.",
      text: `receivers:
  file_log:                   # before version 0.149: filelog
    include: [/var/log/shop/*.log]
    preserve_leading_whitespaces: true    # stack traces are indented
    resource:
      service.name: shop
exporters:
  otlp_http/needle:           # before version 0.144: otlphttp/needle
    endpoint: ${http}
service:
  pipelines:
    logs:
      receivers: [file_log]
      exporters: [otlp_http/needle]`,
    },
    {
      name: "OTel environment",
      about: "Any application with an OpenTelemetry SDK or agent.",
      text: `export OTEL_SERVICE_NAME=checkout
export OTEL_EXPORTER_OTLP_ENDPOINT=${http}
export OTEL_EXPORTER_OTLP_PROTOCOL=http/protobuf
export OTEL_TRACES_EXPORTER=otlp OTEL_LOGS_EXPORTER=otlp

# or gRPC:
# export OTEL_EXPORTER_OTLP_ENDPOINT=${grpc}
# export OTEL_EXPORTER_OTLP_PROTOCOL=grpc`,
    },
    {
      name: "Python",
      about: "Flask, FastAPI, Django and others, without a change to the code.",
      text: `pip install opentelemetry-distro opentelemetry-exporter-otlp
opentelemetry-bootstrap -a install

OTEL_SERVICE_NAME=checkout \\
OTEL_EXPORTER_OTLP_ENDPOINT=${http} \\
OTEL_EXPORTER_OTLP_PROTOCOL=http/protobuf \\
OTEL_PYTHON_LOGGING_AUTO_INSTRUMENTATION_ENABLED=true \\
opentelemetry-instrument python app.py`,
    },
    {
      name: "Node",
      about: "Express, Fastify and others, without a change to the code.",
      text: `npm install @opentelemetry/api @opentelemetry/auto-instrumentations-node

OTEL_SERVICE_NAME=checkout \\
OTEL_EXPORTER_OTLP_ENDPOINT=${http} \\
OTEL_LOGS_EXPORTER=otlp \\
node --require @opentelemetry/auto-instrumentations-node/register app.js`,
    },
  ];
}

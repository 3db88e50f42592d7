//! Defines what attributes mean: for each meaning, the keys that have it, by priority.
//!
//! Queries, journeys, services, context, rollups and causes all read this table, and
//! `docs/attributes.md` is generated from it. The standard keys are those of OpenTelemetry's
//! semantic conventions (registry, with its deprecated attributes).

use super::Value;

/// The keys with one meaning.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Convention {
    /// The current and the old keys of OpenTelemetry.
    pub standard: &'static [&'static str],
    /// The keys that loggers, proxies and shippers write.
    pub others: &'static [&'static str],
}

impl Convention {
    /// All keys, by priority.
    pub fn keys(self) -> impl Iterator<Item = &'static str> + Clone {
        self.standard.iter().chain(self.others).copied()
    }

    /// Whether a key has this meaning.
    pub fn has(self, key: &str) -> bool {
        self.keys().any(|own| own == key)
    }

    /// The value of the first key that some attributes have.
    pub fn value_in(self, attributes: &[(String, Value)]) -> Option<&Value> {
        let attribute = |key| attributes.iter().find(|(name, _)| name == key);
        self.keys().find_map(attribute).map(|(_, value)| value)
    }

    const fn of(standard: &'static [&'static str], others: &'static [&'static str]) -> Convention {
        Convention { standard, others }
    }
}

/// The method of an HTTP request. The other keys of requests are those that Envoy, Traefik, nginx,
/// Caddy, Express and pino-http write in JSON.
pub const METHOD: Convention = Convention::of(
    &["http.request.method", "http.method"],
    &["method", "req.method", "request_method", "RequestMethod", "request.method"],
);
/// The path of an HTTP request. It may have a query.
pub const PATH: Convention = Convention::of(
    &["url.path", "http.target"],
    &[
        "request_uri",
        "path",
        "uri",
        "RequestPath",
        "request.uri",
        "req.url",
        "x-envoy-origin-path",
        "url",
    ],
);

/// Returns a value of [`PATH`] up to its `?`. The JSON of a list or an object stays whole.
pub fn without_query(text: &str) -> &str {
    match text.split_once('?') {
        Some((path, _)) if !path.starts_with(['[', '{']) => path,
        _ => text,
    }
}

/// The template of a path.
pub const ROUTE: Convention = Convention::of(&["http.route"], &[]);
/// The template of the path of a request that a span serves or sends.
pub const ROUTE_OF_LABEL: Convention = Convention::of(&["http.route", "url.template"], &[]);
/// The first line of an HTTP request, as nginx's `$request` has it: `GET /cart HTTP/1.1`.
pub const REQUEST_LINE: Convention = Convention::of(&[], &["request"]);
/// The whole URL of an HTTP request.
pub const URL: Convention = Convention::of(&["url.full", "http.url"], &[]);
/// The status code of an HTTP response.
pub const STATUS: Convention = Convention::of(
    &["http.response.status_code", "http.status_code"],
    &[
        "statusCode",
        "res.statusCode",
        "response.status",
        "response_code",
        "DownstreamStatus",
        "http.status",
        "status_code",
        "status",
    ],
);
/// How a call of gRPC or a task of Celery ended. Envoy and Brave write `grpc.status_code`, and the
/// loggers of go-grpc-middleware `grpc.code`.
pub const OUTCOME: Convention = Convention::of(
    &["rpc.status_code", "rpc.response.status_code", "rpc.grpc.status_code"],
    &["grpc.status_code", "grpc.code", "celery.state"],
);

/// The process that sent a record, or else the narrowest place in which it runs.
pub const INSTANCE: Convention = Convention::of(
    &["service.instance.id"],
    &[
        "k8s.pod.uid",
        "k8s.pod.name",
        "container.id",
        "pod",
        "pod_name",
        "kubernetes.pod_name",
        "host.name",
        "hostname",
        "host",
    ],
);
/// The pod of a process.
pub const POD: Convention =
    Convention::of(&["k8s.pod.name"], &["pod", "pod_name", "kubernetes.pod_name"]);
/// The namespace of a pod or a service.
pub const NAMESPACE: Convention = Convention::of(
    &["k8s.namespace.name", "service.namespace"],
    &["namespace", "kubernetes.namespace_name"],
);
/// The host name of a process. In many logs, `host` is the header of a request.
pub const HOST: Convention = Convention::of(&["host.name"], &["hostname", "host"]);
/// The machine of a process. All processes of a machine have the same clock.
pub const MACHINE: Convention =
    Convention::of(&["k8s.node.name", "host.id"], &["kubernetes.host", "kubernetes.node_name"]);
/// The availability zone of a process.
pub const ZONE: Convention = Convention::of(
    &["cloud.availability_zone"],
    &["topology.kubernetes.io/zone", "availability_zone", "zone"],
);
/// Whom a request is for: an organization, or else a user.
pub const CUSTOMER: Convention = Convention::of(
    &[],
    &[
        "customer.id",
        "customer_id",
        "customer",
        "tenant.id",
        "tenant_id",
        "tenant",
        "organization.id",
        "org_id",
        "account.id",
        "account_id",
        "merchant.id",
        "merchant_id",
        "enduser.id",
        "user.id",
        "user_id",
    ],
);
/// The network address of a process.
pub const ADDRESS: Convention = Convention::of(&["k8s.pod.ip", "host.ip"], &["container.ip"]);
/// The version of a service. A key `version` is as often that of a protocol or a document.
pub const VERSION: Convention = Convention::of(&["service.version"], &["app.version"]);
/// The environment of a service.
pub const ENVIRONMENT: Convention = Convention::of(
    &["deployment.environment.name", "deployment.environment"],
    &["env", "environment"],
);

/// The keys for one of the names that Kubernetes gives a container.
#[derive(Clone, Copy, Debug)]
pub struct KubernetesName {
    /// The key of OpenTelemetry. Ingest copies the name into the resource under this key.
    pub standard: &'static str,
    /// The keys of Fluent Bit's filter `kubernetes`, Vector's source `kubernetes_logs`, Filebeat's
    /// `add_kubernetes_metadata` and the tags of the Datadog Agent.
    pub of_shippers: &'static [&'static str],
    /// The usual labels of Loki and fields of Splunk. In a line, they may be about another pod.
    pub labels: &'static [&'static str],
}

impl KubernetesName {
    /// All keys, by priority.
    pub fn keys(self) -> impl Iterator<Item = &'static str> + Clone {
        std::iter::once(self.standard).chain(self.labels.iter().chain(self.of_shippers).copied())
    }
}

/// The namespace of a container, its pod, the id of that, its own name and its node.
pub const KUBERNETES: [KubernetesName; 5] = [
    KubernetesName {
        standard: "k8s.namespace.name",
        of_shippers: &[
            "kubernetes.namespace_name",
            "kubernetes.pod_namespace",
            "kubernetes.namespace",
            "kube_namespace",
        ],
        labels: &["namespace"],
    },
    KubernetesName {
        standard: "k8s.pod.name",
        of_shippers: &["kubernetes.pod_name", "kubernetes.pod.name", "pod_name"],
        labels: &["pod"],
    },
    KubernetesName {
        standard: "k8s.pod.uid",
        of_shippers: &["kubernetes.pod_id", "kubernetes.pod_uid", "kubernetes.pod.uid"],
        labels: &[],
    },
    KubernetesName {
        standard: "k8s.container.name",
        of_shippers: &[
            "kubernetes.container_name",
            "kubernetes.container.name",
            "kube_container_name",
        ],
        labels: &["container", "container_name"],
    },
    KubernetesName {
        standard: "k8s.node.name",
        of_shippers: &[
            "kubernetes.host",
            "kubernetes.pod_node_name",
            "kubernetes.node.name",
            "kube_node",
        ],
        labels: &["node", "node_name"],
    },
];

/// The other side of a call. A URL stands for its host, and `peer.hostname` is OpenTracing's.
pub const PEER: Convention = Convention::of(
    &[
        "server.service.name",
        "service.peer.name",
        "peer.service",
        "server.address",
        "net.peer.name",
        "http.host",
        "url.full",
        "http.url",
        "rpc.service",
        "messaging.destination.name",
        "peer.hostname",
        "network.peer.address",
        "net.peer.ip",
    ],
    &[],
);
/// The name of the service that a span calls.
pub const CALLED_SERVICE: Convention =
    Convention::of(&["server.service.name", "service.peer.name", "peer.service"], &[]);
/// The host that a span calls. `peer.hostname` is OpenTracing's.
pub const SERVER: Convention = Convention::of(
    &["server.address", "net.peer.name", "http.host", "network.peer.address", "net.peer.ip"],
    &["peer.hostname"],
);
/// The port of that host.
pub const SERVER_PORT: Convention =
    Convention::of(&["server.port", "net.peer.port", "network.peer.port"], &[]);
/// The service of a remote procedure.
pub const RPC_SERVICE: Convention = Convention::of(&["rpc.service"], &[]);
/// The name of a database.
pub const DATABASE: Convention = Convention::of(&["db.namespace", "db.name"], &[]);
/// The product behind a database or a cache.
pub const DATABASE_SYSTEM: Convention = Convention::of(&["db.system.name", "db.system"], &[]);
/// The product behind a queue.
pub const MESSAGING_SYSTEM: Convention =
    Convention::of(&["messaging.system.name", "messaging.system"], &[]);
/// The statement that a database runs.
pub const STATEMENT: Convention = Convention::of(&["db.query.text", "db.statement"], &[]);
/// The verb and the tables of a statement.
pub const STATEMENT_SUMMARY: Convention = Convention::of(&["db.query.summary"], &[]);
/// The verb of a statement.
pub const DATABASE_OPERATION: Convention =
    Convention::of(&["db.operation.name", "db.operation"], &[]);
/// The table or the collection of a statement.
pub const COLLECTION: Convention = Convention::of(
    &["db.collection.name", "db.sql.table", "db.mongodb.collection", "db.cassandra.table"],
    &[],
);
/// The queue or the topic of a message.
pub const DESTINATION: Convention = Convention::of(
    &["messaging.destination.template", "messaging.destination.name", "messaging.destination"],
    &[],
);
/// The provider of a language model.
pub const MODEL_PROVIDER: Convention =
    Convention::of(&["gen_ai.provider.name", "gen_ai.system"], &[]);
/// The language model of a call.
pub const MODEL: Convention =
    Convention::of(&["gen_ai.request.model", "gen_ai.response.model"], &[]);
/// The number of tokens that a model received.
pub const INPUT_TOKENS: Convention =
    Convention::of(&["gen_ai.usage.input_tokens", "gen_ai.usage.prompt_tokens"], &[]);
/// The number of tokens that a model wrote.
pub const OUTPUT_TOKENS: Convention =
    Convention::of(&["gen_ai.usage.output_tokens", "gen_ai.usage.completion_tokens"], &[]);

/// The type of an exception. The other keys of exceptions are those of ECS, Datadog, pino, zap,
/// slog, Logback's Logstash encoder, python-json-logger and Serilog. Loggers also use them for
/// errors that are no exceptions.
pub const EXCEPTION_TYPE: Convention =
    Convention::of(&["exception.type"], &["error.type", "error.kind", "err.type"]);
/// The message of an exception.
pub const EXCEPTION_MESSAGE: Convention =
    Convention::of(&["exception.message"], &["error.message", "err.message", "error", "err"]);
/// The stack trace of an exception.
pub const STACK_TRACE: Convention = Convention::of(
    &["exception.stacktrace"],
    &[
        "error.stack_trace",
        "error.stack",
        "err.stack",
        "stacktrace",
        "stack_trace",
        "stack",
        "exc_info",
        "exception",
        "@x",
        "Exception",
        "stackTrace",
        "StackTrace",
    ],
);
/// The attributes of which a log of an exception has at least one.
pub const EXCEPTION_KEYS: [&str; 3] =
    [EXCEPTION_TYPE.standard[0], EXCEPTION_MESSAGE.standard[0], STACK_TRACE.standard[0]];

/// Attributes in which logs state a duration. A text such as `12.5ms` has its own unit.
#[derive(Clone, Copy, Debug)]
pub struct DurationKeys {
    /// The keys, by priority.
    pub keys: &'static [&'static str],
    /// The unit of a number. Without it, a number is no duration.
    pub unit_ns: Option<i64>,
    /// Unless this is empty, the keys count only in a log that has one of these attributes.
    pub beside: &'static [&'static str],
}

const MILLISECONDS: Option<i64> = Some(1_000_000);
const SECONDS: Option<i64> = Some(1_000_000_000);

/// The attributes of which an access line of Envoy has at least one.
pub const ENVOY_KEYS: &[&str] = &[
    "envoy.upstream_cluster",
    "envoy.response_flags",
    "envoy.response_code_details",
    "upstream.address",
    "upstream_cluster",
    "upstream_service_time",
    "response_flags",
];

/// The durations of logs, by priority.
///
/// nginx writes `$request_time` in seconds (ngx_http_log_module), as do Caddy and the metrics of
/// the semantic conventions. pino-http's `responseTime` and Envoy's `%DURATION%` ("Access logging")
/// are milliseconds, and Traefik's `Duration` is nanoseconds ("Access logs").
pub const DURATIONS: [DurationKeys; 9] = [
    DurationKeys {
        keys: &[
            "duration_ms",
            "durationMs",
            "elapsed_ms",
            "elapsedMs",
            "latency_ms",
            "latencyMs",
            "took_ms",
            "response_time_ms",
            "responseTime",
        ],
        unit_ns: MILLISECONDS,
        beside: &[],
    },
    DurationKeys {
        keys: &["request_time", "duration_s", "duration_seconds", "http.server.request.duration"],
        unit_ns: SECONDS,
        beside: &[],
    },
    DurationKeys { keys: &["duration_us"], unit_ns: Some(1_000), beside: &[] },
    DurationKeys { keys: &["duration_ns"], unit_ns: Some(1), beside: &[] },
    DurationKeys { keys: &["duration", "elapsed", "latency", "took"], unit_ns: None, beside: &[] },
    DurationKeys { keys: &["duration"], unit_ns: MILLISECONDS, beside: ENVOY_KEYS },
    DurationKeys { keys: &["duration"], unit_ns: SECONDS, beside: &["request.remote_ip"] },
    DurationKeys { keys: &["Duration"], unit_ns: Some(1), beside: &["DownstreamStatus"] },
    DurationKeys { keys: &["rt"], unit_ns: SECONDS, beside: &[STATUS.standard[0], "status"] },
];

/// The keys of the attributes in which logs state a duration.
pub fn duration_keys() -> impl Iterator<Item = &'static str> {
    DURATIONS.iter().flat_map(|row| row.keys).copied()
}

/// The keys of all attributes that decide the duration of a log.
pub fn keys_for_durations() -> impl Iterator<Item = &'static str> {
    duration_keys().chain(DURATIONS.iter().flat_map(|row| row.beside).copied())
}

/// The current and the old keys of one attribute. A query for one of them also finds the others.
pub const SAME_ATTRIBUTE: [&[&str]; 35] = [
    METHOD.standard,
    STATUS.standard,
    URL.standard,
    &["url.scheme", "http.scheme"],
    &["http.request.body.size", "http.request_content_length"],
    &["http.response.body.size", "http.response_content_length"],
    &["user_agent.original", "http.user_agent"],
    &["client.address", "http.client_ip"],
    &["server.address", "net.peer.name", "net.host.name", "http.host"],
    &["server.port", "net.peer.port", "net.host.port"],
    &["network.peer.address", "net.sock.peer.addr", "net.peer.ip"],
    &["network.peer.port", "net.sock.peer.port"],
    &["network.protocol.name", "net.protocol.name", "http.flavor"],
    &["network.protocol.version", "net.protocol.version"],
    &["network.transport", "net.transport"],
    DATABASE_SYSTEM.standard,
    DATABASE.standard,
    STATEMENT.standard,
    DATABASE_OPERATION.standard,
    COLLECTION.standard,
    &["rpc.system.name", "rpc.system"],
    OUTCOME.standard,
    MESSAGING_SYSTEM.standard,
    &["messaging.operation.name", "messaging.operation"],
    &[
        "messaging.consumer.group.name",
        "messaging.kafka.consumer.group",
        "messaging.consumer_group",
    ],
    &["messaging.client.id", "messaging.client_id"],
    CALLED_SERVICE.standard,
    ENVIRONMENT.standard,
    &["code.function.name", "code.function"],
    &["code.file.path", "code.filepath"],
    &["code.line.number", "code.lineno"],
    &["faas.invocation_id", "faas.execution"],
    MODEL_PROVIDER.standard,
    &["scope.name", "otel.scope.name", "otel.library.name"],
    &["scope.version", "otel.scope.version", "otel.library.version"],
];

/// The number of the parts of an error.
pub const ERROR_PARTS: usize = 8;

/// Lists the fields for each part of an error: type, stack trace, message, reason, operation,
/// label, status code and outcome. The first with a value counts.
pub fn error_fields() -> [Vec<&'static str>; ERROR_PARTS] {
    [
        EXCEPTION_TYPE.keys().collect(),
        STACK_TRACE.keys().collect(),
        vec![super::MESSAGE_KEY, "message", "status_message"],
        EXCEPTION_MESSAGE.keys().collect(),
        vec!["span.name"],
        vec!["needle.label"],
        vec!["status_code", "attr.status"],
        OUTCOME.standard[..1].iter().chain(OUTCOME.others).copied().collect(),
    ]
}

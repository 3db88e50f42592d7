//! Lists the keys that name the service.
//!
//! Each way in first reads the keys of its own [`Place`]. If a log then has no service, it gets the
//! first listed key that its sender states anywhere. So a new key without a place renames no record
//! that has a service.

use std::collections::HashMap;
use std::sync::LazyLock;

use self::Place::{Envelope, Guess, Label, Line, OnlyLabel, Resource};
use super::Field;

/// The service of a record that has none.
pub(crate) const UNKNOWN_SERVICE: &str = "unknown_service";

/// Where a key names the service.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Place {
    /// In JSON and pairs, as the statement of the application.
    Line,
    /// In JSON and pairs, as what a runtime or a collector calls the writer.
    Envelope,
    /// In JSON and pairs, where it sometimes names a client or what the writer works on.
    Guess,
    /// In a resource without `service.name`.
    Resource,
    /// Among the labels of a stream, as in Loki's `discover_service_name`.
    Label,
    /// The same, for a word that means something else anywhere else.
    OnlyLabel,
}

/// The keys by priority. A key stands twice if two places rank it differently.
const KEYS: &[(&str, &[Place])] = &[
    // The name that an application has for itself. Loki prefers its own spelling.
    ("service_name", &[Label]),
    ("service", &[Line, Label]),
    ("service.name", &[Line]),
    ("app", &[Line, Label]),
    ("application", &[Line, Label]),
    ("logger_service", &[Line]),
    ("svc", &[Line]),
    ("service_name", &[Line]),
    ("servicename", &[Line]),
    ("dd.service", &[Line]),
    ("servicecontext.service", &[Line]),
    ("resource.service.name", &[Line]),
    ("resource.attributes.service.name", &[Line]),
    ("contextmap.service", &[Line]),
    ("contextmap.service.name", &[Line]),
    // The program.
    ("syslog_identifier", &[Envelope]),
    ("programname", &[Envelope]),
    ("syslog_program", &[Envelope]),
    ("syslog.appname", &[Envelope]),
    ("app_name", &[Guess, Label]),
    ("name", &[OnlyLabel]),
    // The workload.
    ("app_kubernetes_io_name", &[Label]),
    ("kubernetes.labels.app.kubernetes.io/name", &[Envelope]),
    ("kubernetes.labels.app_kubernetes_io/name", &[Envelope]),
    ("kubernetes.labels.app", &[Envelope]),
    ("kubernetes.labels.k8s-app", &[Envelope]),
    ("kubernetes.deployment.name", &[Envelope]),
    ("kubernetes.pod_labels.app.kubernetes.io/name", &[]),
    ("kubernetes.pod_labels.app", &[]),
    ("k8s.deployment.name", &[Envelope, Resource]),
    ("k8s.statefulset.name", &[Resource]),
    ("k8s.daemonset.name", &[Resource]),
    ("k8s.cronjob.name", &[Resource]),
    ("k8s.job.name", &[Resource]),
    // The container and its pod.
    ("kubernetes.container_name", &[Envelope]),
    ("kubernetes.container.name", &[Envelope]),
    ("k8s.container.name", &[Envelope, Resource]),
    ("container.name", &[Envelope, Resource]),
    ("container", &[OnlyLabel]),
    ("container_name", &[Envelope, Label]),
    ("k8s_container_name", &[Label]),
    ("k8s.pod.name", &[Resource]),
    // Units, functions and tasks.
    ("_systemd_unit", &[Envelope]),
    ("faas.name", &[Envelope, Resource]),
    ("aws.ecs.task.family", &[Resource]),
    ("systemd.unit", &[Resource]),
    ("approlename", &[Envelope]),
    ("cloud_rolename", &[Envelope]),
    ("resource.labels.container_name", &[Envelope]),
    ("resource.labels.service_name", &[Envelope]),
    ("resource.labels.function_name", &[Envelope]),
    ("loggroup", &[Envelope]),
    ("docker.container_name", &[Envelope]),
    ("stream.service_name", &[Envelope]),
    ("stream.app", &[Envelope]),
    ("labels.service_name", &[Envelope]),
    ("labels.app", &[Envelope]),
    // The Collector's receiver `awscloudwatch`.
    ("cloudwatch.log.group.name", &[]),
    // Keys that have other meanings, too.
    ("service", &[Resource]),
    ("component", &[OnlyLabel]),
    ("workload", &[OnlyLabel]),
    ("job", &[OnlyLabel]),
    ("k8s_job_name", &[Label]),
    ("appname", &[Guess]),
    ("application_name", &[Guess]),
    ("applicationname", &[Guess]),
    ("application.name", &[Guess]),
    ("app.name", &[Guess]),
    ("context.service", &[Guess]),
    ("program", &[Guess]),
    ("ident", &[Guess]),
];

/// The key of the service in the resource of Envoy's access logs, and a key beside it (Envoy,
/// "OpenTelemetry Access Log", `disable_builtin_labels`). Elsewhere it names a whole cluster.
const OF_ENVOY: (&str, &str) = ("cluster_name", "log_name");

/// Keys that name a client or a callee, and not the writer, if another key stands beside them.
pub(crate) const OF_PEERS: [(&str, &str); 3] = [
    // FortiGate names the protocol of a connection so.
    ("service", "devid"),
    // PostgreSQL
    ("application_name", "backend_type"),
    // Traefik
    ("ServiceName", "RequestMethod"),
];

/// The priority of each key that any sender may state.
static RANKS: LazyLock<HashMap<&str, usize, ahash::RandomState>> = LazyLock::new(|| {
    let keys = KEYS.iter().filter(|(_, places)| *places != [OnlyLabel]).map(|(key, _)| *key);
    let mut ranks = HashMap::default();
    for (rank, key) in keys.chain([OF_ENVOY.0]).enumerate() {
        ranks.entry(key).or_insert(rank);
    }
    ranks
});

/// The keys of some places, by priority.
pub(crate) fn keys_in(wanted: &[Place]) -> impl Iterator<Item = &'static str> {
    let rows = KEYS.iter().filter(|(_, places)| places.iter().any(|it| wanted.contains(it)));
    rows.map(|(key, _)| *key)
}

/// The labels of Loki that name the service, by priority.
pub(crate) fn service_labels() -> impl Iterator<Item = &'static str> {
    keys_in(&[Label, OnlyLabel])
}

/// Returns the key and the value that name the service among the fields of a sender.
pub(crate) fn first_named<'f>(fields: &'f [Field<'_>]) -> Option<(&'f str, &'f str)> {
    let has = |key: &str| fields.iter().any(|field| field.key == key);
    let mut named = Vec::from_iter(fields.iter().filter_map(|field| {
        let name = field.value.as_str()?.trim();
        let rank = RANKS.get(&*field.key)?;
        (!["", "-", UNKNOWN_SERVICE].contains(&name)).then_some((rank, &*field.key, name))
    }));
    named.sort_unstable();
    named.dedup_by_key(|(rank, ..)| *rank);

    let has_other_meaning = |key: &str| {
        key == OF_ENVOY.0 && !has(OF_ENVOY.1)
            || OF_PEERS.iter().any(|(own, beside)| *own == key && has(beside))
    };
    named.into_iter().map(|(_, key, name)| (key, name)).find(|(key, _)| !has_other_meaning(key))
}

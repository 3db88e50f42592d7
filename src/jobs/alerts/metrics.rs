//! Defines the metrics of alerts.

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct Outcome {
    outcome: &'static str,
}

#[derive(Clone, Debug, Default)]
pub(super) struct AlertMetrics {
    evaluations: Family<Outcome, Counter>,
    notifications: Family<Outcome, Counter>,
    pub(super) rules: Gauge,
    pub(super) rule_file_valid: Gauge,
}

impl AlertMetrics {
    /// Registers them with the prefix `needle_alerts_`.
    pub(super) fn register(registry: &mut Registry) -> AlertMetrics {
        let metrics = AlertMetrics::default();
        let registry = registry.sub_registry_with_prefix("needle_alerts");
        for (name, help, family) in [
            ("evaluations", "Evaluations of rules; a partial one has failed", &metrics.evaluations),
            ("notifications", "Requests to Alertmanagers and webhooks", &metrics.notifications),
        ] {
            registry.register(name, help, family.clone());
            [true, false].into_iter().for_each(|is_ok| drop(family.get_or_create(&outcome(is_ok))));
        }
        registry.register("rules", "Rules that this process evaluates", metrics.rules.clone());
        registry.register(
            "rule_file_valid",
            "0 while the rule file is invalid, and its last valid rules apply",
            metrics.rule_file_valid.clone(),
        );
        metrics.rule_file_valid.set(1);
        metrics
    }

    pub(super) fn count_evaluation(&self, is_ok: bool) {
        self.evaluations.get_or_create(&outcome(is_ok)).inc();
    }

    pub(super) fn count_notification(&self, is_ok: bool) {
        self.notifications.get_or_create(&outcome(is_ok)).inc();
    }
}

fn outcome(is_ok: bool) -> Outcome {
    Outcome { outcome: if is_ok { "ok" } else { "failed" } }
}

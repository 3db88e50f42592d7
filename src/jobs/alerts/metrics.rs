//! Defines the metrics of alerts.

use needle_storage::metrics;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct Outcome {
    outcome: &'static str,
}

metrics! {
    /// Metrics of the evaluation of rules.
    pub(super) struct AlertMetrics {
        /// Evaluations of rules; a partial one has failed.
        evaluations: Family<Outcome, Counter> = "needle_alerts_evaluations",
        /// Requests to Alertmanagers and webhooks.
        notifications: Family<Outcome, Counter> = "needle_alerts_notifications",
        /// Rules that this process evaluates.
        pub(super) rules: Gauge = "needle_alerts_rules",
        /// 0 while the rule file is invalid, and its last valid rules apply.
        pub(super) rule_file_valid: Gauge = "needle_alerts_rule_file_valid",
    }
}

impl AlertMetrics {
    /// Registers them, also the counters that stay 0.
    pub(super) fn new(registry: &mut Registry) -> AlertMetrics {
        let metrics = AlertMetrics::register(registry);
        for family in [&metrics.evaluations, &metrics.notifications] {
            [true, false].into_iter().for_each(|is_ok| drop(family.get_or_create(&outcome(is_ok))));
        }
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

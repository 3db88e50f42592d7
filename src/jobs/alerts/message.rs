//! Writes the requests that carry alerts.

use std::sync::LazyLock;

use needle_query::model::UnixNanos;
use needle_query::{Alert, Labels, RuleText, journey_link, one_line, time_text};
use regex::{Captures, Regex};
use serde_json::{Value, json};

use crate::settings::MessageFormat;

const ALERTMANAGER_ALERTS_MAX: usize = 100;
/// Alertmanager ends an alert at its `endsAt`. That is four intervals of repetition away, as in
/// Prometheus (`sendAlerts` in `rules/alerting.go`).
const VALID_NS: u64 = 4 * super::receiver::REPEAT.as_nanos() as u64;
/// Slack recommends 4,000 characters for a `text` ("Truncating content" of `chat.postMessage`).
const SLACK_BYTES_MAX: usize = 4000;
/// With more alerts at once, only the first has its cause and samples in Slack.
const SLACK_DETAILED_MAX: usize = 5;

/// The body of a request, and the alerts in it.
pub(super) type Message<'a> = (Value, &'a [Alert]);

/// Writes the alerts of one rule for one receiver.
pub(super) struct Writer<'a> {
    pub(super) rule: &'a RuleText,
    pub(super) receiver: &'a str,
    pub(super) external_url: &'a str,
    pub(super) now: UnixNanos,
}

impl Writer<'_> {
    pub(super) fn messages<'a>(
        &self,
        format: MessageFormat,
        alerts: &'a [Alert],
    ) -> Vec<Message<'a>> {
        match format {
            MessageFormat::Alertmanager => {
                let valid_until = time_text(UnixNanos(self.now.0 + VALID_NS));
                let body =
                    |some: &[Alert]| some.iter().map(|it| self.alert(it, &valid_until)).collect();
                alerts.chunks(ALERTMANAGER_ALERTS_MAX).map(|some| (body(some), some)).collect()
            }
            MessageFormat::Json => {
                alerts.chunks(1).map(|one| (self.webhook(&one[0]), one)).collect()
            }
            MessageFormat::Slack => self.slack(alerts),
        }
    }

    /// `postableAlert` in Alertmanager's `api/v2/openapi.yaml`.
    fn alert(&self, alert: &Alert, open_end: &str) -> Value {
        json!({
            "labels": alert.all_labels(),
            "annotations": self.annotations(alert),
            "startsAt": alert.fired.map(time_text),
            "endsAt": alert.ended.map_or_else(|| open_end.to_owned(), time_text),
            "generatorURL": self.url(&alert.link()),
        })
    }

    /// What Alertmanager sends to a webhook for a group of one alert (`webhook_config` in its
    /// "Configuration"). So programs that read that form work without it.
    fn webhook(&self, alert: &Alert) -> Value {
        let status = if alert.is_firing() { "firing" } else { "resolved" };
        let mut one = self.alert(alert, "0001-01-01T00:00:00Z");
        (one["status"], one["fingerprint"]) = (status.into(), alert.fingerprint().into());
        json!({
            "version": "4",
            "groupKey": alert.fingerprint(),
            "truncatedAlerts": 0,
            "status": status,
            "receiver": self.receiver,
            "groupLabels": alert.labels,
            "commonLabels": one["labels"],
            "commonAnnotations": one["annotations"],
            "externalURL": self.external_url,
            "alerts": [one],
        })
    }

    fn annotations(&self, alert: &Alert) -> Labels {
        let evidence = alert.evidence.clone().unwrap_or_default();
        let own = [
            ("summary", Some(alert.summary.clone())),
            ("cause", alert.cause().map(|cause| cause.summary.clone())),
            ("cause_service", alert.cause().map(|cause| cause.service.clone())),
            ("samples", Some(evidence.samples.join("\n")).filter(|lines| !lines.is_empty())),
            ("journey_url", evidence.journey.map(|id| self.url(&journey_link(&id)))),
        ];
        let own = own.into_iter().filter_map(|(name, text)| Some((name.to_owned(), text?)));
        let values = alert.values.iter().map(|(name, it)| (format!("value_{name}"), it.clone()));
        own.chain(values).chain(self.annotations_of_rule(alert)).collect()
    }

    fn annotations_of_rule(&self, alert: &Alert) -> impl Iterator<Item = (String, String)> {
        self.rule.annotations.iter().map(|(name, text)| (name.clone(), filled(text, alert)))
    }

    fn slack<'a>(&self, alerts: &'a [Alert]) -> Vec<Message<'a>> {
        let mut texts: Vec<(String, std::ops::Range<usize>)> = Vec::new();
        for (at, alert) in alerts.iter().enumerate() {
            let part = self.slack_text(alert, at == 0 || alerts.len() <= SLACK_DETAILED_MAX);
            match texts.last_mut().filter(|(text, _)| text.len() + part.len() < SLACK_BYTES_MAX) {
                Some((text, range)) => (*text, range.end) = (format!("{text}\n{part}"), at + 1),
                None => texts.push((part, at..at + 1)),
            }
        }
        let body = |text| json!({ "text": text, "unfurl_links": false, "unfurl_media": false });
        texts.into_iter().map(|(text, range)| (body(text), &alerts[range])).collect()
    }

    /// What comes from records stands in a code block, where Slack formats nothing.
    fn slack_text(&self, alert: &Alert, has_details: bool) -> String {
        let link = |path: &str, text: &str| {
            format!("<{}|{}>", escaped(&self.url(path).replace('|', "%7C")), escaped(text))
        };
        let status = if alert.is_firing() { "Firing" } else { "Resolved" };
        let name = alert.labels.get("alertname").unwrap_or(&self.rule.name);
        let mut head = format!("*{status}* {}", link(&alert.link(), name));
        let tenant = alert.labels.get("tenant").filter(|tenant| *tenant != "default");
        head.extend(tenant.map(|tenant| format!(" in {}", escaped(tenant))));
        let mut lines = vec![alert.summary.clone()];
        if has_details && alert.is_firing() {
            let evidence = alert.evidence.clone().unwrap_or_default();
            let journey = evidence.journey.map(|id| link(&journey_link(&id), "example journey"));
            head.extend(journey.map(|journey| format!(" · {journey}")));
            for (name, text) in self.annotations_of_rule(alert) {
                head += &format!("\n{name}: {}", escaped(&one_line(&text, SLACK_BYTES_MAX)));
            }
            match evidence.cause {
                Some(cause) if self.rule.why => lines = vec![cause.summary],
                Some(cause) => lines.push(format!("cause: {}", cause.summary)),
                None => {}
            }
            lines.extend(evidence.samples);
        }
        // Slack has no escape for a backtick, and three would end the block.
        format!("{head}\n```\n{}\n```", escaped(&lines.join("\n").replace('`', "'")))
    }

    fn url(&self, path: &str) -> String {
        format!("{}{path}", self.external_url)
    }
}

/// Fills `{{ $labels.NAME }}` and `{{ $value }}` as Prometheus does ("Alerting rules", section
/// "Templating"): a missing label is empty. The value is that of each computed column.
fn filled(text: &str, alert: &Alert) -> String {
    static VARIABLE: LazyLock<Regex> = LazyLock::new(|| {
        let pattern = r"\{\{\s*(?:(?:\$labels|\.Labels)\.(\w+)|\$value|\.Value)\s*\}\}";
        Regex::new(pattern).expect("a constant pattern")
    });
    let value = |found: &Captures<'_>| match found.get(1) {
        Some(name) => alert.all_labels().remove(name.as_str()).unwrap_or_default(),
        None => Vec::from_iter(alert.values.values().map(String::as_str)).join(", "),
    };
    VARIABLE.replace_all(text, value).into_owned()
}

/// Slack reads links and mentions only between `<` and `>` ("Formatting text for app surfaces",
/// "Escaping text").
fn escaped(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

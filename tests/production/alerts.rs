//! Defines 50 alert rules, and checks what their receiver has got.

use std::collections::BTreeSet;

use needle_test_support::webhook::Webhook;

use crate::run::Run;
use crate::traffic::{INCIDENT_PERIOD_S, SOURCES};

/// The name, the query and the window of the rules of each service. The first fires in each
/// incident. Those named "never" must not fire.
const SERVICE_RULES: [[&str; 3]; 6] = [
    ["errors", "(level:error OR status:error) | count() | where count>150", "1m"],
    ["refusals", "\"connection refused\" | count() by route | where count>40", "1m"],
    ["never slow", "| p99(duration) as p99 by route | where p99>5s", "5m"],
    ["never a panic", "/panic(ked)? at/", "5m"],
    ["never fatal", "level:fatal", "5m"],
    ["never a flood", "| count() by customer | where count>1000", "2m"],
];
const GENERAL_RULES: &str = "
[[rule]]
name = 'causes'
why = true
window = '1m'
every = '1m'

[[rule]]
name = 'failed requests'
query = 'is:request is:failed | count() by service | where count>150'
window = '1m'
";

fn services() -> BTreeSet<&'static str> {
    SOURCES.map(|(service, _)| service).into()
}

pub(crate) fn rule_file() -> String {
    let mut file = GENERAL_RULES.to_owned();
    for service in services() {
        for [name, query, window] in SERVICE_RULES {
            file += &format!(
                "[[rule]]\nname = '{name} in {service}'\nquery = 'service:{service} {query}'\n\
                 window = '{window}'\n"
            );
        }
    }
    assert_eq!(file.matches("[[rule]]").count(), 50);
    file
}

/// Checks that each incident has begun and ended an alert for each service, and that no rule has
/// failed or fired wrongly.
pub(crate) fn check(run: &Run, webhook: &Webhook) {
    let messages = webhook.requests("/", 0);
    run.report(&format!("{} messages about alerts", messages.len()));
    let alerts = Vec::from_iter(messages.iter().map(|message| &message.body["alerts"][0]));
    for alert in &alerts {
        let name = alert["labels"]["alertname"].as_str().unwrap();
        if name.starts_with("never") || name.starts_with("Needle") {
            run.fault(&format!("unexpected alert: {alert}"));
        }
    }
    // The last incident may be cut short.
    let incidents = run.seconds / INCIDENT_PERIOD_S..=run.seconds.div_ceil(INCIDENT_PERIOD_S);
    for name in services().iter().map(|service| format!("errors in {service}")) {
        for status in ["firing", "resolved"] {
            let own = alerts.iter().filter(|it| it["labels"]["alertname"] == name);
            let starts = own.filter(|it| it["status"] == status).map(|it| it["startsAt"].as_str());
            // A kill may repeat a message.
            let count = BTreeSet::from_iter(starts).len() as u64;
            if !incidents.contains(&count) {
                run.fault(&format!("`{name}` was {status} {count} times, not {incidents:?}"));
            }
        }
    }
}

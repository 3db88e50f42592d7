//! Prints alerts.

use anstyle::Style;
use jiff::ZonedDateTime;
use needle_api::alert::{Alert, AlertState};
use needle_api::name_of;
use needle_query::human_duration;

use crate::cli::output::details::{clock, labelled};
use crate::cli::output::rows::{self, Parsed, Row};
use crate::cli::output::{logfmt_pairs, shown};
use crate::cli::response_reader::timestamp;
use crate::terminal::TextStyler;

impl Row for Alert {
    const COLUMNS: &'static [&'static str] =
        &["rule", "state", "labels", "fired", "ended", "summary", "cause", "link"];

    fn name(&self) -> String {
        self.rule.clone()
    }

    fn values(&self) -> Vec<Vec<String>> {
        let time = |time: Option<_>| time.map(|it| timestamp(it).to_string()).unwrap_or_default();
        vec![vec![
            self.rule.clone(),
            name_of(self.state),
            logfmt_pairs(self.labels.clone().into_iter()),
            time(self.fired),
            time(self.ended),
            self.summary.clone(),
            self.cause.as_ref().map(|cause| cause.summary.clone()).unwrap_or_default(),
            self.link.clone(),
        ]]
    }
}

pub(super) fn is_firing(alert: &Alert) -> bool {
    alert.state == AlertState::Firing
}

fn title(alert: &Alert) -> String {
    shown(alert.labels.get("alertname").unwrap_or(&alert.rule))
}

/// The lines of an alert. `url` is that of the server.
pub(super) fn lines(
    alert: &Alert,
    url: &str,
    now: &ZonedDateTime,
    paint: TextStyler,
    columns: Option<usize>,
) -> Vec<String> {
    let since = alert.fired.unwrap_or(alert.since);
    let title = paint.on(Style::new().bold(), &title(alert));
    let mut lines = vec![format!("{title}  {} since {}", name_of(alert.state), clock(since, now))];
    let mut labels = alert.labels.clone();
    labels.retain(|name, _| name != "alertname" && name != "tenant");
    let mut details = vec![("labels", logfmt_pairs(labels.into_iter()))];
    let cause = alert.cause.as_ref().map(|cause| cause.summary.clone()).unwrap_or_default();
    // The cause of a rule with `why` begins with its summary.
    details.extend(Some(("what", alert.summary.clone())).filter(|it| !cause.starts_with(&it.1)));
    details.push(("root cause", cause));
    details.extend(alert.samples.iter().map(|line| ("sample", line.clone())));
    details.push(("journey", alert.journey.clone().unwrap_or_default()));
    details.push(("link", format!("{url}{}", alert.link)));
    lines.extend(labelled(details, paint, columns));
    lines
}

/// One line for each alert that has fired.
pub(super) fn table(alerts: &[Parsed<'_, Alert>], now: &ZonedDateTime) -> Vec<String> {
    let cells = |(_, alert): &Parsed<'_, Alert>| {
        let lasted = alert.fired.zip(alert.ended).map(|(fired, ended)| {
            let seconds = (ended.since(fired) as f64 / 1e9).round() as i64;
            human_duration(seconds.saturating_mul(1_000_000_000))
        });
        [
            alert.fired.map(|fired| clock(fired, now)).unwrap_or_default(),
            lasted.unwrap_or_else(|| "still firing".to_owned()),
            title(alert),
            shown(&alert.summary),
        ]
    };
    rows::table(&["FIRED", "LASTED", "RULE", "LAST FINDING"], alerts.iter().map(cells), usize::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_alert_shows_its_evidence_and_a_whole_link() {
        let alert: Alert = serde_json::from_str(
            r#"{"rule":"errors","state":"firing","summary":"service=web: count=9 within 5m",
                "labels":{"alertname":"errors","tenant":"default","service":"web","team":"a b"},
                "since":"2026-11-20T08:00:00Z","fired":"2026-11-20T08:10:00Z","ended":null,
                "samples":["web ERROR \u001b[2J"],"journey":"r-1","fingerprint":"f","values":{},
                "cause":{"summary":"pay fails.","service":"pay","kind":"errors","began":null},
                "link":"/explore?view=records&q=level%3Aerror+service%3Aweb"}"#,
        )
        .unwrap();
        let now = "2026-11-20T09:30:00+01:00[+01:00]".parse().unwrap();
        let lines = lines(&alert, "http://n", &now, TextStyler::default(), Some(50));
        insta::assert_snapshot!(lines.join("\n"), @r#"
        errors  firing since 09:10:00
          labels     service=web team="a b"
          what       service=web: count=9 within 5m
          root cause pay fails.
          sample     web ERROR \x1b[2J
          journey    r-1
          link       http://n/explore?view=records&q=level%3Aerror+service%3Aweb
        "#);
    }
}

//! Prints alerts.

use std::collections::BTreeMap;

use anstyle::Style;
use jiff::{Timestamp, Zoned};
use needle_query::human_duration;
use serde::Deserialize;

use crate::cli::output::details::{clock, labelled};
use crate::cli::output::rows::{self, Parsed, Row};
use crate::cli::output::{logfmt_pairs, shown};
use crate::terminal::TextStyler;

#[derive(Debug, Deserialize)]
pub(super) struct Alert {
    rule: String,
    state: String,
    labels: BTreeMap<String, String>,
    summary: String,
    since: String,
    pub(super) fired: Option<Timestamp>,
    ended: Option<Timestamp>,
    samples: Vec<String>,
    journey: Option<String>,
    cause: Option<Cause>,
    link: String,
}

#[derive(Debug, Deserialize)]
struct Cause {
    summary: String,
}

impl Row for Alert {
    const COLUMNS: &'static [&'static str] =
        &["rule", "state", "labels", "fired", "ended", "summary", "cause", "link"];

    fn name(&self) -> String {
        self.rule.clone()
    }

    fn values(&self) -> Vec<Vec<String>> {
        let time = |time: Option<Timestamp>| time.map(|it| it.to_string()).unwrap_or_default();
        vec![vec![
            self.rule.clone(),
            self.state.clone(),
            logfmt_pairs(self.labels.clone().into_iter()),
            time(self.fired),
            time(self.ended),
            self.summary.clone(),
            self.cause.as_ref().map(|cause| cause.summary.clone()).unwrap_or_default(),
            self.link.clone(),
        ]]
    }
}

impl Alert {
    pub(super) fn is_firing(&self) -> bool {
        self.state == "firing"
    }

    fn title(&self) -> String {
        shown(self.labels.get("alertname").unwrap_or(&self.rule))
    }

    /// `url` is that of the server.
    pub(super) fn lines(
        &self,
        url: &str,
        now: &Zoned,
        paint: TextStyler,
        columns: Option<usize>,
    ) -> Vec<String> {
        let since = self.fired.map_or_else(|| self.since.clone(), |fired| fired.to_string());
        let title = paint.on(Style::new().bold(), &self.title());
        let mut lines =
            vec![format!("{title}  {} since {}", shown(&self.state), clock(&since, now))];
        let mut labels = self.labels.clone();
        labels.retain(|name, _| name != "alertname" && name != "tenant");
        let mut details = vec![("labels", logfmt_pairs(labels.into_iter()))];
        let cause = self.cause.as_ref().map(|cause| cause.summary.clone()).unwrap_or_default();
        // The cause of a rule with `why` begins with its summary.
        details.extend(Some(("what", self.summary.clone())).filter(|it| !cause.starts_with(&it.1)));
        details.push(("cause", cause));
        details.extend(self.samples.iter().map(|line| ("sample", line.clone())));
        details.push(("journey", self.journey.clone().unwrap_or_default()));
        details.push(("link", format!("{url}{}", self.link)));
        lines.extend(labelled(details, paint, columns));
        lines
    }
}

/// One line for each alert that has fired.
pub(super) fn table(alerts: &[Parsed<'_, Alert>], now: &Zoned) -> Vec<String> {
    let cells = |(_, alert): &Parsed<'_, Alert>| {
        let lasted = alert.fired.zip(alert.ended).map(|(fired, ended)| {
            let seconds = ended.duration_since(fired).as_secs_f64().round() as i64;
            human_duration(seconds.saturating_mul(1_000_000_000))
        });
        [
            alert.fired.map(|fired| clock(&fired.to_string(), now)).unwrap_or_default(),
            lasted.unwrap_or_else(|| "still firing".to_owned()),
            alert.title(),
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
                "samples":["web ERROR \u001b[2J"],"journey":"r-1","cause":{"summary":"pay fails."},
                "link":"/explore?view=records&q=level%3Aerror+service%3Aweb"}"#,
        )
        .unwrap();
        let now = "2026-11-20T09:30:00+01:00[+01:00]".parse().unwrap();
        let lines = alert.lines("http://n", &now, TextStyler::default(), Some(50));
        insta::assert_snapshot!(lines.join("\n"), @r#"
        errors  firing since 09:10:00
          labels     service=web team="a b"
          what       service=web: count=9 within 5m
          cause      pay fails.
          sample     web ERROR \x1b[2J
          journey    r-1
          link       http://n/explore?view=records&q=level%3Aerror+service%3Aweb
        "#);
    }
}

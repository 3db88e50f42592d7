//! Lists the alert rules with words that have no field.
//!
//! In 0.1.0 such a word searched the message of a JSON line. Since 0.2.0 it searches the whole
//! line. The author may mean either, so a finding is no warning and leaves the exit code alone.

use std::collections::BTreeMap;

use needle_api::alert::{AlertRulesAnswer, RuleText};
use needle_query::Query;

use super::{CheckResult, CheckStatus};
use crate::cli::client::Client;
use crate::cli::output::shown;
use crate::jobs::RuleFile;
use crate::settings::Settings;

/// Returns a finding for each such rule in the rule file, or of the client's tenant on the server.
pub(super) fn findings(settings: &Settings, client: Option<&Client>) -> Vec<CheckResult> {
    let in_file = settings.alert_rules.as_deref().and_then(|path| RuleFile::rules_of(path).ok());
    let in_file = in_file.into_iter().flatten().map(|rule| rule.text);

    // The other checks say why a server does not answer.
    let answer =
        client.and_then(|it| it.fetch::<AlertRulesAnswer>("/api/v1/alerts/rules", &[]).ok());
    let on_server = answer.into_iter().flat_map(|answer| answer.rules).map(|status| status.rule);

    // The server also lists the rules of its file.
    let all = in_file.chain(on_server).filter_map(|rule| finding(&rule));
    BTreeMap::from_iter(all.map(|it| (it.found.clone(), it))).into_values().collect()
}

fn finding(rule: &RuleText) -> Option<CheckResult> {
    let query = Query::parse(&rule.query).ok().filter(|query| !query.is_pasted())?;
    let texts = query.texts_without_field();
    let fix = format!("to search only the message, as 0.1.0 did, write body:{}", texts.first()?);
    let found = format!(
        "{:?} also searches the keys and values of JSON lines for: {}",
        rule.name,
        texts.join(", ")
    );
    Some(CheckResult::new("alert rule", CheckStatus::Good, shown(&found), shown(&fix)))
}

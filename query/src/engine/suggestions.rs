//! Suggests another query when a search without steps finds nothing.
//!
//! [Probes](super::probes) tell which of the [`candidates`] finds records. If their budget ends
//! first, the note has the most likely one, and claims no match.

mod candidates;

use self::candidates::{Candidate, Chance, ONLY_FAILED, Typed};
use super::probes::{ProbeBudget, Prober};
use super::selection::Selection;
use crate::language::listed;
use crate::limits::ACROSS_RECORDS_MAX;

impl Selection {
    /// The notes with suggestions. `has_warning`: whether the answer warns of a field.
    pub(super) fn suggestions(&self, budget: ProbeBudget, has_warning: bool) -> Vec<String> {
        let typed = Typed::of(&self.query);
        let candidates = typed.candidates(has_warning);
        let with = |chance| candidates.iter().filter(move |it| it.chance == chance);
        self.probing(budget, |prober| {
            let may_find = |it: &&Candidate| prober.finds(&it.query) != Some(false);
            let finds = |it: &&Candidate| prober.finds(&it.query) == Some(true);
            let is_short = matches!(budget, ProbeBudget::Short(_));
            let meant = with(Chance::Likely).find(may_find);
            let meant = meant.or_else(|| with(Chance::Possible).find(finds));
            let meant = meant.or_else(|| with(Chance::Remote).filter(|_| !is_short).find(finds));
            if let Some(meant) = meant {
                return vec![meant.note()];
            }
            let terms = typed.required_terms();
            let across = || note_across_records(&terms, prober);
            let on_values = || note_on_values(&typed, prober);
            let may_guess = budget != ProbeBudget::None && typed.has_field() && !has_warning;
            match are_several_found(&terms, prober) {
                Some(true) => Vec::from_iter(across().or_else(on_values)),
                None if may_guess => across().into_iter().chain(on_values()).collect(),
                _ => Vec::from_iter(on_values()),
            }
        })
    }

    /// Suggests `*:/cart` for a first word `/cart` that finds some records.
    pub(super) fn note_on_path(&self, budget: ProbeBudget) -> Option<String> {
        let text = self.query.translated_text().trim_start();
        (text.starts_with('/') && !self.query.has_steps()).then_some(())?;
        let path = Typed::of(&self.query).path()?;
        let others = format!("path:{} -{path}", listed(path));
        let reason = match self.probing(budget, |prober| prober.finds(&others)) {
            Some(is_found) => is_found.then_some("but more records have this path")?,
            None => "and more records may have this path",
        };
        Some(format!("words search messages and lines, {reason}: try `*:{text}`"))
    }

    /// Points from an empty list of errors to failed requests. It offers no query, because a client
    /// would apply that to the list.
    pub(super) fn note_beside_errors(&self, budget: ProbeBudget) -> Option<String> {
        let text = self.query.translated_text().trim();
        let failed = format!("({}) is:failed", if text.is_empty() { "*" } else { text });
        let reason = match self.probing(budget, |prober| prober.finds(&failed)) {
            Some(is_found) => is_found.then_some(ONLY_FAILED)?,
            None => "requests can fail without an error record",
        };
        Some(format!("{reason}: a search of the records for is:failed finds them"))
    }
}

/// Suggests `*:a` for the word `a`. Its probe reads all values, so it runs only among few records.
fn note_on_values(typed: &Typed<'_>, prober: &Prober<'_>) -> Option<String> {
    let query = typed.in_all_values()?;
    let is_few = prober.budget() == ProbeBudget::Unlimited;
    let reason = match is_few.then(|| prober.finds(&query)).flatten() {
        Some(is_found) => is_found.then_some("but another field has this text")?,
        None => "and another field may have this text",
    };
    Some(format!("words search messages and lines, {reason}: try `{query}`"))
}

/// Suggests `a | where journey(b)` for `a b`, if these hold on different records of a request.
fn note_across_records(terms: &[&str], prober: &Prober<'_>) -> Option<String> {
    let groups = groups(terms, prober);
    let related = |subject: usize| {
        let others = groups.iter().enumerate().filter(|(place, _)| *place != subject);
        let relations = others.map(|(_, it)| format!(" journey({})", without_parentheses(it)));
        format!("| where{}", String::from_iter(relations))
    };
    // The newest records of the rarest group are the most likely to have the others.
    let probe = || {
        let newest = |at: usize| Some((at, prober.newest(&groups[at], ACROSS_RECORDS_MAX)?));
        let found = (0..groups.len()).filter_map(newest);
        let (rarest, records) = found.min_by_key(|(_, records)| records.len())?;
        prober.passes(records, &related(rarest))
    };
    let is_short = matches!(prober.budget(), ProbeBudget::Short(_));
    let verb = match (!is_short).then(probe).flatten() {
        Some(is_found) => is_found.then_some("do")?,
        None => "may",
    };
    Some(format!(
        "no record matches all conditions, but different records of one request {verb}: try \
         `{} {}`",
        groups[0],
        related(0)
    ))
}

/// Whether there are several terms, each with a match; none if the probes did not finish.
fn are_several_found(terms: &[&str], prober: &Prober<'_>) -> Option<bool> {
    if terms.len() < 2 {
        return Some(false);
    }
    let found = Vec::from_iter(terms.iter().map(|term| prober.finds(term)));
    if found.contains(&Some(false)) {
        Some(false)
    } else {
        found.iter().all(Option::is_some).then_some(true)
    }
}

/// Joins the terms that probes find on one record.
fn groups(terms: &[&str], prober: &Prober<'_>) -> Vec<String> {
    let mut groups: Vec<String> = Vec::new();
    for (at, term) in terms.iter().enumerate() {
        // The search has shown that no record has all of them.
        let is_whole_query = groups.len() == 1 && at + 1 == terms.len();
        let is_together = |group: &&mut String| {
            !is_whole_query && prober.finds(&format!("{group} {term}")) == Some(true)
        };
        match groups.iter_mut().rev().find(is_together) {
            Some(group) => *group += &format!(" {term}"),
            None => groups.push((*term).to_owned()),
        }
    }
    groups
}

/// `a OR b` of `(a OR b)`.
fn without_parentheses(group: &str) -> &str {
    let inner = group.strip_prefix('(').and_then(|rest| rest.strip_suffix(')'));
    inner.filter(|inner| !inner.contains(['(', ')'])).unwrap_or(group)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use needle_storage::model::{CommonFields, Log, Record, Tenant, UnixNanos, Value};

    use super::*;
    use crate::engine::context::QueryContext;
    use crate::language::Query;
    use crate::limits::{PROBE_TIME_MAX, PROBED_RECORDS_MAX};
    use crate::response::Suggest;
    use crate::tests::test_store::{SECOND, TestStore};

    fn log(number: u64) -> Record {
        let common = CommonFields {
            time: UnixNanos(1_792_800_000 * SECOND + number),
            service: "shop".to_owned(),
            request_ids: vec![format!("request-{:08}", number / 2)],
            ..CommonFields::default()
        };
        let body = if number.is_multiple_of(2) { "ordered" } else { "declined" };
        Record::Log(Log { common, body: Some(Value::String(body.to_owned())), ..Log::default() })
    }

    fn among<T: Send + 'static>(
        records: u64,
        ask: impl Fn(QueryContext) -> T + Send + 'static,
    ) -> T {
        let store = TestStore::of_records(&Vec::from_iter((0..records).map(log)));
        let engine = store.engine();
        let tenant = Tenant::default();
        store.runtime.block_on(engine.run("search", &tenant, move |it| Ok(ask(it)))).unwrap()
    }

    #[test]
    fn many_records_are_probed_only_on_request() {
        let budgets = |context| {
            [Suggest::Untried, Suggest::Quick, Suggest::Thorough]
                .map(|suggest| ProbeBudget::of(&context, suggest, Duration::from_millis(2)))
        };
        assert_eq!(among(10, budgets), [ProbeBudget::Unlimited; 3]);
        let short = ProbeBudget::Short(Duration::from_millis(10));
        let bounded = [ProbeBudget::None, short, ProbeBudget::Long(PROBE_TIME_MAX)];
        assert_eq!(among(PROBED_RECORDS_MAX + 2, budgets), bounded);
    }

    #[test]
    fn a_note_claims_a_match_only_after_a_probe() {
        let hour = Duration::from_secs(3_600);
        let spent = ProbeBudget::Short(Duration::from_nanos(1));
        let across = "ordered declined";
        for (text, budget, end) in [
            (across, ProbeBudget::Long(hour), "do: try `ordered | where journey(declined)`"),
            (across, ProbeBudget::Short(hour), "may: try `ordered | where journey(declined)`"),
            (across, spent, "may have this text: try `*:ordered *:declined`"),
            ("shop", ProbeBudget::Short(hour), "try `service:shop`"),
            ("shop", ProbeBudget::None, "may have this text: try `*:shop`"),
            ("SELECT orders", spent, "try `needle.label:\"SELECT orders\"`"),
            ("SELECT orders", ProbeBudget::Unlimited, "none"),
            ("FROM t WHERE a < 5", spent, "try `needle.statement:/FROM t WHERE a < 5/`"),
            ("status>=500 late", spent, "try `status>=500 *:late`"),
            ("redis kv:6379", spent, "try `needle.target:\"redis kv:6379\"`"),
            ("service:shop kind:span", spent, "may: try `service:shop | where journey(kind:span)`"),
            ("GET on kv:6379", spent, "try `needle.label:GET needle.target:\"kv:6379\"`"),
            ("web SELECT orders on postg…", spent, "try `needle.label:\"SELECT orders\"`"),
            ("├ web GET on redis kv", spent, "try `needle.label:GET`"),
            ("\"web SELECT orders\"", spent, "try `needle.label:\"SELECT orders\"`"),
            ("web POST /v1/char…", spent, "try `needle.label:/^POST \\/v1\\/char/`"),
            ("has:error", spent, "none"),
        ] {
            let note = among(10, move |context| {
                let selection = context.select(&Query::parse(text).unwrap(), None, None).unwrap();
                selection.suggestions(budget, !selection.warnings(true).is_empty()).pop()
            });
            assert!(note.as_deref().unwrap_or("none").ends_with(end), "{text}: {note:?}");
        }
    }
}

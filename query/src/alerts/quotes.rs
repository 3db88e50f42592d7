//! Lists and erases what the state of a rule quotes from records.

use std::collections::BTreeSet;

use needle_storage::model::{RecordId, UnixNanos};

use super::alert::{Alert, AlertPage, ERASED};
use super::rule::{ROLE_LABEL, RuleText};
use super::state::RuleState;

/// A shorter quote would also be found within other words.
const QUOTE_BYTES_MIN: usize = 3;
/// The labels that come from the rule, beside those that it lists.
const RULE_LABELS: [&str; 4] = ["alertname", "rule", "tenant", ROLE_LABEL];

/// Tells whether one of some records is deleted.
pub(crate) type DeletedTest<'a> = dyn Fn(&[(RecordId, UnixNanos)]) -> bool + 'a;

impl RuleState {
    /// The labels and words that may come from records.
    pub(super) fn quotes(mut self) -> BTreeSet<String> {
        let is_separator = |it: char| it.is_whitespace() || "=,;\"'`()[]{}…".contains(it);
        let mut quotes = BTreeSet::new();
        for alert in self.alerts.iter_mut().chain(&mut self.history) {
            quotes.extend(alert.values_of_records(&self.rule).map(|value| value.clone()));
            for text in alert.texts(&self.rule) {
                let words = text.split(is_separator).map(|word| word.trim_end_matches(['.', ':']));
                quotes.extend(words.map(str::to_owned));
            }
        }
        quotes.retain(|quote| quote.len() >= QUOTE_BYTES_MIN && !ERASED.contains(quote.as_str()));
        // The names of columns come from the rule.
        let of_rule = format!("{} count", self.rule.query);
        let values = self.alerts.iter_mut().chain(&mut self.history);
        let values = values.flat_map(|alert| alert.values_of_records(&self.rule));
        let values = BTreeSet::from_iter(values.map(|value| value.clone()));
        quotes.retain(|it| values.contains(it) || whole_quotes(&of_rule, it).next().is_none());
        quotes
    }

    /// Replaces the quotes that are gone, and drops samples with a deleted record. Returns whether
    /// anything has changed.
    pub(super) fn erase(&mut self, gone: &BTreeSet<String>, has_deleted: &DeletedTest<'_>) -> bool {
        let before = self.clone();
        let mut gone = Vec::from_iter(gone);
        gone.sort_by_key(|quote| std::cmp::Reverse(quote.len()));
        for alert in self.alerts.iter_mut().chain(&mut self.history) {
            let labels = alert.all_labels();
            let identity = alert.identity();
            for text in alert.texts(&self.rule) {
                for quote in &gone {
                    for at in Vec::from_iter(whole_quotes(text, quote)).into_iter().rev() {
                        text.replace_range(at..at + quote.len(), ERASED);
                    }
                }
            }
            let has_erased_label = alert.all_labels() != labels;
            if has_erased_label {
                alert.erased_fingerprint = Some(identity);
            }
            let has_gone = |query: &str| gone.iter().any(|quote| query.contains(quote.as_str()));
            // The query of the page has the labels, perhaps with escapes.
            if matches!(&alert.page, AlertPage::Records(it) if has_erased_label || has_gone(it)) {
                alert.page = AlertPage::Table(self.rule.query.clone());
            }
            let Some(evidence) = &mut alert.evidence else { continue };
            evidence.journey.take_if(|id| id.contains(ERASED));
            // An earlier version has stored no ids.
            let records = &evidence.sample_records;
            if !evidence.samples.is_empty() && (records.is_empty() || has_deleted(records)) {
                evidence.drop_samples();
            }
        }
        *self != before
    }
}

impl Alert {
    /// The labels and the values that come from the rule's table.
    fn values_of_records(&mut self, rule: &RuleText) -> impl Iterator<Item = &mut String> {
        let labels = self.labels.iter_mut().filter(|(name, _)| is_of_records(name, rule));
        labels.chain(&mut self.routing_labels).chain(&mut self.values).map(|(_, value)| value)
    }

    /// All texts that may quote records, but for the samples and the page.
    fn texts(&mut self, rule: &RuleText) -> Vec<&mut String> {
        if self.page == AlertPage::Rules {
            return Vec::new();
        }
        let labels = self.labels.iter_mut().filter(|(name, _)| is_of_records(name, rule));
        let mut texts = Vec::from_iter(labels.chain(&mut self.values).map(|(_, value)| value));
        texts.extend(self.routing_labels.values_mut());
        texts.push(&mut self.summary);
        if let Some(evidence) = &mut self.evidence {
            texts.extend(&mut evidence.journey);
            texts.extend(
                evidence.cause.iter_mut().flat_map(|it| [&mut it.service, &mut it.summary]),
            );
        }
        texts
    }
}

fn is_of_records(label: &str, rule: &RuleText) -> bool {
    !RULE_LABELS.contains(&label) && !rule.labels.contains_key(label)
}

/// The places at which a text has a quote that is not a part of a longer name, number or path.
pub(crate) fn whole_quotes<'t>(text: &'t str, quote: &'t str) -> impl Iterator<Item = usize> + 't {
    fn goes_on(mut beside: impl Iterator<Item = char>) -> bool {
        match beside.next() {
            Some('.' | '-' | '_' | '@' | '/') => beside.next().is_some_and(char::is_alphanumeric),
            next => next.is_some_and(char::is_alphanumeric),
        }
    }
    text.match_indices(quote).map(|(at, _)| at).filter(move |at| {
        !goes_on(text[..*at].chars().rev()) && !goes_on(text[at + quote.len()..].chars())
    })
}

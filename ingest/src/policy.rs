//! Decides what is stored of decoded records: drop rules come first, then redaction.

use std::collections::HashSet;

use arrow::array::BooleanArray;
use arrow::compute::filter_record_batch;
use needle_storage::DecodedRequest;
use needle_storage::model::message::LineReader;
use needle_storage::model::{
    Record, RecordsView, Tenant, column, is_text_attribute, record_batches,
};
use needle_storage::predicate::RecordFilter;

use crate::ids::IdFinder;
use crate::redaction::{Redaction, RedactionCounts, TableRows, redact};

/// The texts of exceptions that ingest has copied out of a map, a body or another attribute.
pub(crate) type DerivedTexts = HashSet<String, ahash::RandomState>;

/// What is not stored. By default, everything is.
#[derive(Clone, Debug, Default)]
pub struct StoragePolicy {
    /// A record counts for the first rule that matches it.
    pub drop_rules: Vec<DropRule>,
    /// What is replaced in the other records.
    pub redaction: Redaction,
}

/// Records that are accepted and not stored.
#[derive(Clone, Debug)]
pub struct DropRule {
    /// Its label in the metrics.
    pub name: String,
    /// None for all tenants.
    pub tenant: Option<Tenant>,
    /// The records.
    pub filter: RecordFilter,
}

/// What a policy has done to some records.
#[derive(Clone, Debug, Default)]
pub struct PolicyOutcome {
    /// The number of dropped records, for each rule.
    pub dropped: Vec<usize>,
    /// The number of replaced values.
    pub redacted: RedactionCounts,
}

impl StoragePolicy {
    pub(crate) fn apply(
        &self,
        tenant: &Tenant,
        id_keys: &IdFinder,
        message_of: LineReader,
        decoded: &mut DecodedRequest,
        table_rows: &TableRows,
        derived: &DerivedTexts,
    ) -> PolicyOutcome {
        let dropped =
            self.drop_rules.iter().map(|rule| rule.apply(tenant, decoded, derived)).collect();
        let redacted = self
            .redaction
            .is_on()
            .then(|| redact(&self.redaction, id_keys, message_of, decoded, table_rows));
        PolicyOutcome { dropped, redacted: redacted.unwrap_or_default() }
    }

    /// Whether the log may keep the body of a request. With redaction it never may: rejected
    /// records and fields that no decoder reads are not searched.
    pub(crate) fn may_keep_body(&self, outcome: &PolicyOutcome) -> bool {
        !self.redaction.is_on() && outcome.dropped.iter().all(|count| *count == 0)
    }
}

impl DropRule {
    /// Returns a warning if the rule may drop more than its author expects.
    pub fn warning(&self) -> Option<String> {
        self.filter.predicate().has_bare_words().then(|| {
            format!(
                "drop rule {:?} has a word without a field, which matches any value of a line: \
                 write body:WORD for the message, or name a field, as in level:debug",
                self.name
            )
        })
    }

    /// Removes the matching records, and returns their number.
    fn apply(
        &self,
        tenant: &Tenant,
        decoded: &mut DecodedRequest,
        derived: &DerivedTexts,
    ) -> usize {
        if self.tenant.as_ref().is_some_and(|own| own != tenant) {
            return 0;
        }
        let matching = self.matching_rows(decoded, derived);
        if !matching.is_empty() {
            let mut is_kept = vec![true; decoded.records.num_rows()];
            matching.iter().for_each(|row| is_kept[*row as usize] = false);
            let kept = filter_record_batch(&decoded.records, &BooleanArray::from(is_kept));
            decoded.records = kept.expect("the filter has the length of the batch");
        }
        matching.len()
    }

    /// Selects the records to drop. A word must stand in a text as it was sent, so that a rule
    /// does not begin to drop records when searches learn to find more.
    fn matching_rows(&self, decoded: &DecodedRequest, derived: &DerivedTexts) -> Vec<u32> {
        // Without this column, a search decodes no text.
        let mut records = decoded.records.clone();
        if let Ok(at) = records.schema_ref().index_of(column::MESSAGE_PLACE) {
            records.remove_column(at);
        }
        let view = RecordsView::new(decoded.signal, &records);
        let predicate = self.filter.predicate();
        let mut matching =
            predicate.select_outside_keys(&view, &Vec::from_iter(0..view.len() as u32));
        if derived.is_empty() || !predicate.has_bare_words() {
            return matching;
        }

        // The records must also match without their derived texts.
        let mut reader = view.reader();
        let mut sent = Vec::from_iter(matching.iter().map(|row| reader.record(*row as usize)));
        for record in &mut sent {
            if let Record::Log(log) = record {
                let attributes = &mut log.common.attributes;
                attributes
                    .retain(|(key, it)| !is_text_attribute(key) || !derived.contains(&it.text()));
            }
        }
        if let Some((signal, batch)) = record_batches(&sent).pop() {
            let all = Vec::from_iter(0..sent.len() as u32);
            let confirmed = predicate.select_outside_keys(&RecordsView::new(signal, &batch), &all);
            matching = confirmed.into_iter().map(|at| matching[at as usize]).collect();
        }
        matching
    }
}

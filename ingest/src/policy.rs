//! Decides what is stored of decoded records: drop rules come first, then redaction.

use arrow::array::BooleanArray;
use arrow::compute::filter_record_batch;
use needle_storage::DecodedRequest;
use needle_storage::model::message::MessageParser;
use needle_storage::model::{RecordsView, Tenant};
use needle_storage::predicate::{Predicate, RecordFilter};

use crate::ids::IdFinder;
use crate::redaction::{Redaction, RedactionCounts, TableRows, redact};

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
    /// The same for a request that continues records: their level and words count too.
    pub with_earlier_parts: Predicate,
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
        message_of: MessageParser,
        decoded: &mut DecodedRequest,
        table_rows: &TableRows,
        has_parts: bool,
    ) -> PolicyOutcome {
        let rules = self.drop_rules.iter();
        let dropped = rules.map(|rule| rule.apply(tenant, decoded, has_parts)).collect();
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
    fn apply(&self, tenant: &Tenant, decoded: &mut DecodedRequest, has_parts: bool) -> usize {
        if self.tenant.as_ref().is_some_and(|own| own != tenant) {
            return 0;
        }
        let view = RecordsView::new(decoded.signal, &decoded.records);
        let all = Vec::from_iter(0..view.len() as u32);
        let filter = if has_parts { &self.with_earlier_parts } else { self.filter.predicate() };
        let matching = filter.select_outside_keys(&view, &all);
        if !matching.is_empty() {
            let mut is_kept = vec![true; decoded.records.num_rows()];
            matching.iter().for_each(|row| is_kept[*row as usize] = false);
            let kept = filter_record_batch(&decoded.records, &BooleanArray::from(is_kept));
            decoded.records = kept.expect("the filter has the length of the batch");
        }
        matching.len()
    }
}

//! Keeps a condition of the operator together with its text.

use std::hash::{Hash, Hasher};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::Predicate;

/// The records that a reader may see, or that a rule drops. Filters with the same text are equal.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RecordFilter {
    text: Arc<str>,
    predicate: Arc<Predicate>,
}

impl RecordFilter {
    /// The filter that `text` was parsed to.
    pub fn new(text: &str, predicate: Predicate) -> RecordFilter {
        RecordFilter { text: text.into(), predicate: Arc::new(predicate) }
    }

    /// The records that match any of the filters.
    pub fn any_of(filters: &[&RecordFilter]) -> RecordFilter {
        if let [only] = filters {
            return (*only).clone();
        }
        let texts = Vec::from_iter(filters.iter().map(|filter| format!("({})", filter.text)));
        let predicates = filters.iter().map(|filter| filter.predicate().clone());
        RecordFilter::new(&texts.join(" OR "), Predicate::Or(predicates.collect()))
    }

    /// The query.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// The condition.
    pub fn predicate(&self) -> &Predicate {
        &self.predicate
    }

    /// A name for what is stored or cached for this filter: 32 hexadecimal digits.
    pub fn digest(&self) -> String {
        blake3::hash(self.text.as_bytes()).to_hex()[..32].to_owned()
    }
}

impl PartialEq for RecordFilter {
    fn eq(&self, other: &RecordFilter) -> bool {
        self.text == other.text
    }
}

impl Eq for RecordFilter {}

impl Hash for RecordFilter {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.text.hash(state);
    }
}

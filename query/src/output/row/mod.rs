//! Makes the row of a record: its message, and its fields in the order in which people need them.
//!
//! Every list of the UI and of the command line shows this row. The row of a match shows why it has
//! matched: each [condition](conditions) that holds marks the message or a pair, unless the time,
//! the level or the service is the reason.

mod conditions;
mod entries;
#[cfg(test)]
mod tests;
mod text_search;
mod variety;

use needle_api::record::Record;
use needle_api::{MarkedText, PairKind, Row, RowPair};
use needle_storage::model::{self, CommonFields, Log, SpanEvent, Value};

use self::conditions::Condition;
use self::entries::Entries;
use self::text_search::marked_text;
pub use self::variety::put_usual_pairs_last;
use crate::language::Query;

/// Makes the rows of the matches of a query. The default has no query, and marks nothing.
#[derive(Clone, Debug, Default)]
pub struct RowMaker {
    conditions: Vec<Condition>,
    /// The fields that the steps of the query set.
    set_names: Vec<String>,
}

impl RowMaker {
    /// The maker for the matches of a query.
    pub fn of(query: &Query) -> RowMaker {
        RowMaker {
            conditions: conditions::of(&query.tested_fields()),
            set_names: query.written_names().into_iter().map(str::to_owned).collect(),
        }
    }

    /// Converts a record to its JSON form, with its row and those of its events.
    pub fn record(&self, stored: model::Record) -> Record {
        let mut record = Record::from(stored.clone());
        record.row = Some(self.row(&stored, &record));

        if let model::Record::Span(span) = &stored {
            for (event, shown) in span.events.iter().zip(record.events.iter_mut().flatten()) {
                let log = log_of(event);
                shown.row = Some(self.row(&log, &Record::from(log.clone())));
            }
        }
        record
    }

    /// Whether the query has only conditions that mark no row, such as one on the service.
    pub(crate) fn marks_nothing(&self) -> bool {
        self.conditions.is_empty()
    }

    /// The parts of a row that the query has matched; none if there are none.
    pub(crate) fn reasons(&self, stored: &model::Record) -> Option<Row> {
        let mut row = self.row(stored, &Record::from(stored.clone()));
        row.pairs.retain(|pair| pair.kind == PairKind::Match);
        if row.message.marks().next().is_some() {
            return Some(row);
        }
        row.message = MarkedText::plain("");
        (!row.pairs.is_empty()).then_some(row)
    }

    /// Marks the words, phrases and regular expressions of the query in a line of text.
    pub fn marked(&self, line: &str) -> MarkedText {
        let searches = self.conditions.iter().filter_map(Condition::search_of_lines);
        marked_text(line, searches.flat_map(|search| search.places(line)).collect())
    }

    fn row(&self, stored: &model::Record, record: &Record) -> Row {
        let mut entries = Entries::of(stored, record);
        for condition in &self.conditions {
            condition.mark(&mut entries, record);
        }
        for entry in &mut entries.fields {
            if self.set_names.contains(&entry.key) {
                entry.kind = Some(PairKind::Match);
            }
        }

        // The sort is stable, so the entries of one kind keep their order.
        let shown = entries.fields.into_iter().filter_map(|entry| {
            let value = marked_text(&entry.text, entry.marks);
            Some(RowPair { key: entry.key, value, kind: entry.kind? })
        });
        let mut pairs = Vec::from_iter(shown);
        pairs.sort_by_key(|pair| match pair.kind {
            PairKind::Match => 0,
            PairKind::Error => 1,
            PairKind::Field => 2,
            PairKind::Id => 3,
        });
        Row { message: marked_text(&entries.message.text, entries.message.marks), pairs }
    }
}

/// A span event as a log, which has the same row.
fn log_of(event: &SpanEvent) -> model::Record {
    model::Record::Log(Log {
        common: CommonFields { attributes: event.attributes.clone(), ..CommonFields::default() },
        body: Some(Value::String(event.name.clone())),
        ..Log::default()
    })
}

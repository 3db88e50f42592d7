//! Ids by their beginning, as people read them out or copy them from a shortened form.

use std::collections::HashMap;

use needle_storage::model::{RecordsView, UnixNanos, column};
use needle_storage::predicate::Predicate;
use needle_storage::{ColumnScan, Coverage};

use crate::error::{QueryError, in_order};
use crate::limits::{ID_PREFIX_CHARACTERS_MIN, IDS_FOUND, IDS_FOUND_KEPT};
use crate::output::completeness::completeness;
use crate::response::{FoundId, FoundIdKind, IdsAnswer, IdsRequest};

const COLUMNS: [&str; 6] = [
    column::TIMESTAMP,
    column::TRACE_ID,
    column::SPAN_ID,
    column::REQUEST_ID,
    column::MORE_IDS,
    column::SERVICE_NAME,
];

/// Collects the ids that begin, and perhaps end, in a certain way.
pub(crate) struct Finder {
    begins: String,
    ends: String,
    found: HashMap<(FoundIdKind, String), (UnixNanos, String), ahash::RandomState>,
    /// Whether some were dropped because newer ones are enough.
    more: bool,
}

impl Finder {
    pub(crate) fn of(request: &IdsRequest) -> Result<Finder, QueryError> {
        in_order(request.start, request.end)?;
        let text = request.prefix.trim();
        let parts = text.split_once('…').or_else(|| text.split_once("..."));
        let (begins, ends) = parts.unwrap_or((text, ""));
        if !is_long_enough(begins) {
            return Err(QueryError::Parameter(format!(
                "prefix is {text:?}: give at least the first {ID_PREFIX_CHARACTERS_MIN} \
                    characters of an id, or search for the text"
            )));
        }
        let (begins, ends) = (comparable(begins), comparable(ends));
        Ok(Finder { begins, ends, found: HashMap::default(), more: false })
    }

    pub(crate) fn look(request: &IdsRequest) -> ColumnScan<'static> {
        ColumnScan {
            predicate: &Predicate::All,
            start: request.start,
            end: request.end,
            columns: &COLUMNS,
            attributes: &[],
            also: None,
        }
    }

    pub(crate) fn add(&mut self, view: &RecordsView<'_>, rows: &[u32]) {
        for row in rows.iter().map(|row| *row as usize) {
            let trace = view.trace_id(row).filter(|id| self.matches_hex(&id.0));
            let span = view.span_id(row).filter(|id| self.matches_hex(&id.0));
            let trace = trace.map(|id| (FoundIdKind::Trace, id.to_string()));
            let span = span.map(|id| (FoundIdKind::Span, id.to_string()));
            let requests = view.request_ids(row).filter(|id| self.matches(id));
            let requests = requests.map(|id| (FoundIdKind::Request, id.to_owned()));
            let found: Vec<_> = trace.into_iter().chain(span).chain(requests).collect();
            for id in found {
                self.found(id, view, row);
            }
        }
    }

    fn matches_hex(&self, id: &[u8]) -> bool {
        let digits = id
            .iter()
            .flat_map(|byte| [byte >> 4, byte & 15])
            .map(|digit| b"0123456789abcdef"[usize::from(digit)]);
        self.begins.len() <= id.len() * 2
            && self.begins.bytes().zip(digits.clone()).all(|(wanted, digit)| wanted == digit)
            && self.ends.bytes().rev().zip(digits.rev()).all(|(wanted, digit)| wanted == digit)
    }

    fn matches(&self, id: &str) -> bool {
        // Most ids differ in their first character, and no copy of them is needed.
        let same_first =
            id.chars().next().map(|first| first.to_ascii_lowercase()) == self.begins.chars().next();
        same_first && {
            let id = comparable(id);
            id.starts_with(&self.begins) && id.ends_with(&self.ends)
        }
    }

    fn found(&mut self, id: (FoundIdKind, String), view: &RecordsView<'_>, row: usize) {
        let time = view.time(row);
        let newest = self.found.entry(id).or_insert_with(|| (time, view.service(row).to_owned()));
        if time > newest.0 {
            *newest = (time, view.service(row).to_owned());
        }
        if self.found.len() > IDS_FOUND_KEPT {
            self.keep_newest();
        }
    }

    fn keep_newest(&mut self) {
        let mut found: Vec<_> = self.found.drain().collect();
        found.sort_unstable_by(|(one_id, (one, _)), (other_id, (other, _))| {
            other.cmp(one).then_with(|| one_id.cmp(other_id))
        });
        self.more |= found.len() > IDS_FOUND;
        found.truncate(IDS_FOUND);
        self.found.extend(found);
    }

    /// The answer, with the time that was searched: as asked, else all time of the store.
    pub(crate) fn answer(
        mut self,
        request: &IdsRequest,
        bounds: Option<(UnixNanos, UnixNanos)>,
        coverage: &Coverage,
    ) -> IdsAnswer {
        self.keep_newest();
        let found = self.found.into_iter();
        let mut ids: Vec<FoundId> = found
            .map(|((kind, id), (last_seen, service))| FoundId { id, kind, last_seen, service })
            .collect();
        ids.sort_by(|one, other| {
            (other.last_seen, one.kind, &one.id).cmp(&(one.last_seen, other.kind, &other.id))
        });
        IdsAnswer {
            ids,
            more: self.more,
            start: request.start.or(bounds.map(|(first, _)| first)),
            end: request.end.or(bounds.map(|(_, last)| last)),
            completeness: completeness(coverage),
        }
    }
}

/// Whether the beginning of an id has enough characters to look for it.
pub(crate) fn is_long_enough(beginning: &str) -> bool {
    beginning.trim_start_matches('-').chars().count() >= ID_PREFIX_CHARACTERS_MIN
}

/// An id without dashes and in lower case: people copy ids in any spelling.
fn comparable(id: &str) -> String {
    id.chars()
        .filter(|character| *character != '-')
        .map(|character| character.to_ascii_lowercase())
        .collect()
}

#[cfg(test)]
mod tests {
    use needle_storage::model::{LogRow, LogsBuilder, RowIds, Signal, SpanId, TraceId};

    use super::*;

    const TRACE: TraceId =
        TraceId([0x98, 0xe2, 0x52, 0xf4, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0x9f, 0x15]);

    fn find(prefix: &str) -> Vec<(FoundIdKind, String)> {
        let request = IdsRequest { prefix: prefix.to_owned(), ..IdsRequest::default() };
        let mut finder = Finder::of(&request).expect("long enough");
        let mut logs = LogsBuilder::with_capacity(2);
        logs.set_service(Some("web"));
        for (time, request_id, trace_id) in
            [(1, "98E252F4-0001", None), (2, "order-20261218-7", Some(TRACE)), (3, "other", None)]
        {
            let ids = RowIds {
                trace_id,
                span_id: trace_id.map(|_| SpanId([7; 8])),
                request_id: Some(request_id),
                more_ids: &[],
            };
            logs.append(&LogRow { timestamp: UnixNanos(time), ids, ..LogRow::default() });
        }
        finder.add(&RecordsView::new(Signal::Logs, &logs.finish()), &[0, 1, 2]);
        finder
            .answer(&request, None, &Coverage::default())
            .ids
            .into_iter()
            .map(|found| (found.kind, found.id))
            .collect()
    }

    #[test]
    fn ids_are_found_by_their_beginning_in_any_spelling_the_newest_first() {
        let both = [
            (FoundIdKind::Trace, TRACE.to_string()),
            (FoundIdKind::Request, "98E252F4-0001".to_owned()),
        ];
        assert_eq!(find("98e252f4"), both);
        assert_eq!(find("98e252f4…9f15"), both[..1]);
        assert_eq!(find("98e252f4...0001"), both[1..]);
        assert_eq!(find("ORDER-2026"), [(FoundIdKind::Request, "order-20261218-7".to_owned())]);
        assert_eq!(find("0707-0707-07"), [(FoundIdKind::Span, "0707070707070707".to_owned())]);
        assert_eq!(find("order-20"), find("ORDER-2026"));
        assert_eq!(find("98e252f5"), []);
    }

    #[test]
    fn a_beginning_that_is_too_short_is_refused() {
        let error =
            Finder::of(&IdsRequest { prefix: "98e-252".to_owned(), ..IdsRequest::default() })
                .err()
                .expect("refused");
        assert!(error.to_string().contains("at least the first 8 characters"), "{error}");
    }
}

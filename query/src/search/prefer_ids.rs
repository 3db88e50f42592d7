//! Narrows `id:X` to the records that carry the id X, if there are any.
//!
//! `id:X` also means an attribute named `id` with the value X, as does every name of an id field
//! (`request:X`). The id index names the few shards that hold an id, but an attribute can be in any
//! shard. So an attribute is only searched for when no record carries the id.

use needle_storage::predicate::{Comparison, Field, FieldTest, IdTest, Predicate, pasted_ids};
use needle_storage::{ReadError, Search, Snapshot};

/// Narrows every `id:X` in `predicate` for a query over `snapshot`. The time range of the query
/// does not matter. Otherwise the same query could mean different records on two pages, or in two
/// buckets.
pub(crate) fn prefer_ids(
    predicate: &mut Predicate,
    snapshot: &Snapshot,
    cancelled: &dyn Fn() -> bool,
) -> Result<(), ReadError> {
    narrow(predicate, &mut |test| is_carried(Predicate::Id(test.clone()), snapshot, cancelled))
}

/// Whether a record of any time passes a test of ids.
pub(crate) fn is_carried(
    predicate: Predicate,
    snapshot: &Snapshot,
    cancelled: &dyn Fn() -> bool,
) -> Result<bool, ReadError> {
    Ok(!snapshot.search(&first_of(predicate), cancelled)?.records.is_empty())
}

/// The search for one record of any time.
pub(crate) fn first_of(predicate: Predicate) -> Search {
    Search { predicate, start: None, end: None, ascending: false, after: None, limit: 1 }
}

fn narrow(
    predicate: &mut Predicate,
    is_carried: &mut impl FnMut(&IdTest) -> Result<bool, ReadError>,
) -> Result<(), ReadError> {
    match predicate {
        Predicate::Or(alternatives) => {
            let mut at = 0;
            while at < alternatives.len() {
                let (tested, further) = alternatives[at..].split_at_mut(1);
                match further.first().and_then(|next| id_or_attribute(&tested[0], next)) {
                    Some(test) if is_carried(test)? => _ = alternatives.remove(at + 1),
                    Some(_) => at += 1,
                    None => narrow(&mut tested[0], is_carried)?,
                }
                at += 1;
            }
            if alternatives.len() == 1 {
                *predicate = alternatives.remove(0);
            }
            Ok(())
        }
        Predicate::And(inner) => inner.iter_mut().try_for_each(|inner| narrow(inner, is_carried)),
        Predicate::Not(inner) => narrow(inner, is_carried),
        _ => Ok(()),
    }
}

/// The id test of two alternatives that the parser made of `id:X`: the id X, or an attribute whose
/// value is the same text. `span:X OR span:"a b"` looks similar, but its two texts differ.
fn id_or_attribute<'a>(one: &'a Predicate, other: &Predicate) -> Option<&'a IdTest> {
    let Predicate::Id(test) = one else { return None };
    let Predicate::Field { field: Field::Anywhere(_), test: value } = other else { return None };
    let FieldTest::Compare(Comparison::Equal, literal) = value else { return None };
    (pasted_ids::test_of(test.kind, &literal.text).as_ref() == Some(test)).then_some(test)
}

#[cfg(test)]
mod tests {
    use needle_storage::model::Value;

    use super::*;
    use crate::response::CompletenessState;
    use crate::tests::parse;
    use crate::tests::test_store::{Row, TestStore};

    fn row(request: Option<&'static str>, id: Option<&str>) -> Row {
        let attributes = id.map(|id| ("id", Value::String(id.to_owned()))).into_iter().collect();
        Row {
            span: false,
            second: 1,
            service: "till",
            severity: 9,
            text: "paid",
            duration_ns: 0,
            trace: 1,
            request,
            attributes,
        }
    }

    /// The predicate of a query before and after it is narrowed.
    fn narrowed(query: &str, is_carried: bool) -> (String, String) {
        let whole = parse(query).unwrap();
        let mut predicate = whole.clone();
        narrow(&mut predicate, &mut |_| Ok(is_carried)).unwrap();
        (format!("{whole:?}"), format!("{predicate:?}"))
    }

    #[test]
    fn only_an_id_that_records_carry_is_narrowed() {
        for query in ["id:req-7", "request:req-7", "-id:req-7", "id:(req-7 OR req-8) paid"] {
            let (whole, same) = narrowed(query, false);
            assert_eq!(same, whole, "{query}");
            let (_, narrow) = narrowed(query, true);
            assert!(!narrow.contains("Anywhere") && narrow.contains("Id("), "{query}: {narrow}");
        }
        for query in ["span:00f067aa0ba902b7 OR span:\"a b\"", "code:req-7", "id:req-*", "req-7"] {
            let (whole, same) = narrowed(query, true);
            assert_eq!(same, whole, "{query}");
        }
    }

    #[test]
    fn an_id_that_records_carry_opens_only_their_shards() {
        let store = TestStore::of_shards(&[
            &[row(Some("req-7"), None)],
            &[row(Some("req-8"), Some("req-7"))],
            &[row(None, Some("j-7"))],
        ]);
        assert_eq!(store.search("id:req-7").records.len(), 1);
        assert_eq!(store.search("id:j-7").records.len(), 1, "no record carries the id j-7");
        assert_eq!(store.count("-id:req-7").count, 2, "the records that id:req-7 does not find");

        // A shard without its file makes an answer partial when it is opened.
        let store = store.reopened_without_logs_after(1);
        let by_id = store.search("id:req-7");
        assert_eq!(by_id.records.len(), 1);
        assert_eq!(by_id.completeness.state, CompletenessState::Complete);
        assert_eq!(store.count("id:req-7").completeness.state, CompletenessState::Complete);
        assert_eq!(store.search("id:j-7").completeness.shards_failed, 2);
    }
}

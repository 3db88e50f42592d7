//! Answers "is this an id?" for all clients.
//!
//! A text is an id if it is the value of an id field, if it has a form that only ids have, or if
//! the id index knows it. So a request id such as `checkout.42` needs no particular form.

use std::collections::HashSet;

use needle_api::QueryId;
use needle_storage::predicate::{IdTest, Predicate, TextTest};
use needle_storage::{ReadError, Search, Snapshot};

use crate::language::{Mention, lowercase_words, mentions};
use crate::limits::QUERY_BYTES_MAX;

/// The ids that a text asks for by their field or form. This part of the answer needs no server.
pub fn certain_ids(text: &str) -> Vec<String> {
    asked(text).into_iter().filter(|mention| mention.is_certain).map(|mention| mention.id).collect()
}

/// The ids that a text asks for, each once.
pub(crate) fn ids_of(
    text: &str,
    snapshot: &Snapshot,
    cancelled: &dyn Fn() -> bool,
) -> Result<Vec<QueryId>, ReadError> {
    let asked = asked(text);
    let has_carried = is_any_carried(&asked, snapshot, cancelled)?;
    let mut ids = Vec::new();
    for Mention { id, test, is_certain, .. } in asked {
        let is_carried = has_carried && is_carried(Predicate::Id(test), snapshot, cancelled)?;
        if is_certain || is_carried {
            ids.push(QueryId { id, certain: is_certain, carried: is_carried });
        }
    }
    Ok(ids)
}

fn asked(text: &str) -> Vec<Mention> {
    let mut asked = if text.len() > QUERY_BYTES_MAX { Vec::new() } else { mentions(text) };
    let mut seen = HashSet::new();
    asked.retain(|mention| !mention.is_negated && seen.insert(mention.id.clone()));
    asked
}

/// One lookup answers for all words of a query, and for most queries it finds nothing.
fn is_any_carried(
    mentions: &[Mention],
    snapshot: &Snapshot,
    cancelled: &dyn Fn() -> bool,
) -> Result<bool, ReadError> {
    let tests = mentions.iter().map(|mention| Predicate::Id(mention.test.clone()));
    Ok(!mentions.is_empty() && is_carried(Predicate::Or(tests.collect()), snapshot, cancelled)?)
}

/// Whether a record of any time passes a test of ids.
fn is_carried(
    predicate: Predicate,
    snapshot: &Snapshot,
    cancelled: &dyn Fn() -> bool,
) -> Result<bool, ReadError> {
    Ok(!snapshot.search(&first_match(predicate), cancelled)?.records.is_empty())
}

/// The search for one record of any time.
pub(crate) fn first_match(predicate: Predicate) -> Search {
    Search { predicate, start: None, end: None, ascending: false, after: None, limit: 1 }
}

/// Lets the bare words of the query `text` also find the records that carry them as ids.
pub(crate) fn add_words_as_ids(text: &str, filter: &mut Predicate) {
    let words = plain_words(text).into_iter().map(|word| (lowercase_words(&word.id), word.test));
    add_ids(filter, &Vec::from_iter(words));
}

/// Does [`add_words_as_ids`] only if that finds more in a snapshot. A search for words alone is
/// faster.
pub(crate) fn add_carried_words(
    text: &str,
    filter: &mut Predicate,
    snapshot: &Snapshot,
    cancelled: &dyn Fn() -> bool,
) -> Result<(), ReadError> {
    if is_any_carried(&plain_words(text), snapshot, cancelled)? {
        add_words_as_ids(text, filter);
    }
    Ok(())
}

fn plain_words(text: &str) -> Vec<Mention> {
    mentions(text).into_iter().filter(|mention| mention.is_plain_word).collect()
}

fn add_ids(predicate: &mut Predicate, ids: &[(Vec<String>, IdTest)]) {
    let words = match predicate {
        Predicate::And(inner) | Predicate::Or(inner) => {
            return inner.iter_mut().for_each(|inner| add_ids(inner, ids));
        }
        Predicate::Not(inner) => return add_ids(inner, ids),
        Predicate::Text(TextTest::Word(word)) => std::slice::from_ref(word),
        Predicate::Text(TextTest::Phrase(words)) => words.as_slice(),
        _ => return,
    };
    let same = ids.iter().filter(|(own, _)| own == words);
    let mut places: Vec<Predicate> = same.map(|(_, test)| Predicate::Id(test.clone())).collect();
    if !places.is_empty() {
        places.push(predicate.clone());
        *predicate = Predicate::Or(places);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::test_store::{Row, TestStore};

    const TRACE: &str = "4bf92f3577b34da6a3ce929d0e0e4736";

    #[test]
    fn a_field_or_a_form_says_that_a_text_is_an_id() {
        for (text, id) in [
            ("trace_id:abc", "abc"),
            ("level:error request_id = 7 | count()", "7"),
            ("x-request-id IN ('a')", "a"),
            ("NOT (-id:a) -id:b id!=c -(x OR id:d)", "a"),
            ("01HV3K8MXW2T9Q4R6Y7Z0ABCDE", "01HV3K8MXW2T9Q4R6Y7Z0ABCDE"),
            ("1-4bf92f35-77b34da6a3ce929d0e0e4736", "1-4bf92f35-77b34da6a3ce929d0e0e4736"),
            (
                "Root=1-4bf92f35-77b34da6a3ce929d0e0e4736;Sampled=1",
                "1-4bf92f35-77b34da6a3ce929d0e0e4736",
            ),
            ("6554734444506566495", "6554734444506566495"),
            ("[req-7f3a9c1e] timeout", "req-7f3a9c1e"),
            (&format!("00-{TRACE}-00f067aa0ba902b7-01"), TRACE),
            (&format!("see \"https://shop/t/{TRACE}?x (twice"), TRACE),
        ] {
            assert_eq!(certain_ids(text), [id], "{text}");
        }
        for text in [
            "card declined",
            "id:* user.id:7 /id:x/ \"id: 7\" request:\"GET /cart\"",
            "deadbeef sha256 worker-1 Base64Encoder checkout-7d9f8b6c5-x2x4q 1763650000000000",
        ] {
            assert_eq!(certain_ids(text), [""; 0], "{text}");
        }
    }

    #[test]
    fn any_word_that_records_carry_is_an_id() {
        let row = |request, text| Row {
            span: false,
            second: 1,
            service: "till",
            severity: 9,
            text,
            duration_ns: 0,
            trace: 1,
            request,
            attributes: Vec::new(),
        };
        let store = TestStore::of_shards(&[
            &[row(Some("checkout.42"), "paid"), row(Some("500"), "paid")],
            &[row(Some("walnut"), "paid"), row(None, "a walnut"), row(None, "other")],
        ]);
        for (query, count) in [("checkout.42", 1), ("walnut", 2), ("-walnut", 3), ("500", 0)] {
            assert_eq!(store.count(query).count, count, "{query}");
        }
        let id = |id: &str, certain, carried| QueryId { id: id.to_owned(), certain, carried };
        assert_eq!(
            store.query_ids("paid walnut, 500 req-7f3a9c1e -checkout.42"),
            [id("walnut", false, true), id("req-7f3a9c1e", true, false)]
        );
    }
}

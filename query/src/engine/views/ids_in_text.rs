//! Finds the stored ids in a pasted text. The id index decides what an id is, not its form.

use std::collections::HashSet;

use needle_storage::Coverage;
use needle_storage::model::{Tenant, UnixNanos};
use needle_storage::predicate::pasted_ids::{
    is_certain_id, test_of, test_of_word, without_header, without_punctuation,
};
use needle_storage::predicate::{IdKind, IdTest, Predicate};

use crate::engine::QueryEngine;
use crate::error::QueryError;
use crate::language::{Query, is_field_name, quoted_text};
use crate::limits::{IDS_FOUND, QUERY_BYTES_MAX};
use crate::output::completeness::completeness;
use crate::response::{IdsInText, IdsRequest, MeantId, Scope};
use crate::search::id_prefix::is_long_enough;
use crate::search::query_ids::first_match;

/// Among other words, a shorter one is a word or a count, even where requests have such ids.
const ID_BYTES_MIN: usize = 6;

impl QueryEngine {
    /// The ids that a text means; none if it is a query. The beginning of an id is looked for in a
    /// time range.
    pub async fn ids_in_text(
        &self,
        tenant: &Tenant,
        text: &str,
        (start, end): (Option<UnixNanos>, Option<UnixNanos>),
    ) -> Result<IdsInText, QueryError> {
        let text = text.trim();
        if text.len() > QUERY_BYTES_MAX {
            let message = format!("text has more than {QUERY_BYTES_MAX} bytes: shorten it");
            return Err(QueryError::Parameter(message));
        }
        let query = Query::parse(text).ok();
        if query.as_ref().is_some_and(|query| is_meant_as_query(text, query)) {
            return Ok(IdsInText::default());
        }
        let is_one_word = !text.contains(char::is_whitespace);
        let whole = [text, without_punctuation(text)].map(str::to_owned);
        let is_id = |word: &String| test_of_word(word).is_some();
        let found = self
            .carried(tenant, whole.into_iter().filter(|it| is_one_word && is_id(it)).collect())
            .await?;
        if !found.ids.is_empty() {
            let ids = found.ids.into_iter().take(1).collect();
            return Ok(IdsInText { ids, more: false, ..found });
        }
        // `order.id:A-1234` is a condition if records have this field, and `ref=A-1234` is none.
        if let Some(query) =
            query.filter(|_| is_one_word && text.contains([':', '=']) && !text.contains('/'))
            && !text.starts_with(['{', '"'])
            && self.has_records(tenant, Scope { query, start, end }).await?
        {
            return Ok(IdsInText::default());
        }
        let of_whole = found.completeness;
        let mut found = self.carried(tenant, candidates(text)).await?;
        if of_whole.is_partial() {
            found.completeness = of_whole;
        }
        if !found.ids.is_empty() {
            return Ok(found);
        }
        if !is_beginning(text) {
            // Any other word may be the beginning of an id too, but a search for it comes first.
            let may_begin_id = is_one_word && is_long_enough(text) && may_be_id(text);
            let word = Query::parse(&quoted_text(text)).ok().filter(|_| may_begin_id);
            let Some(query) = word else { return Ok(found) };
            if self.has_records(tenant, Scope { query, start, end }).await? {
                return Ok(found);
            }
        }
        let begun = self.ids(tenant, IdsRequest { prefix: text.to_owned(), start, end }).await?;
        // A number may be that of an order, and the beginning of every counted id of a day.
        let is_number = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
        let ids = begun
            .ids
            .into_iter()
            .filter(|it| !is_number(text) || (is_certain_id(&it.id) && !is_number(&it.id)));
        let ids = ids.map(|it| MeantId {
            id: it.id,
            records: None,
            kind: Some(it.kind),
            service: Some(it.service),
        });
        let is_partial = found.completeness.is_partial();
        let completeness = if is_partial { found.completeness } else { begun.completeness };
        Ok(IdsInText { ids: ids.collect(), more: begun.more, completeness })
    }

    /// Those of some words that records of any time carry as ids, each id once.
    async fn carried(&self, tenant: &Tenant, words: Vec<String>) -> Result<IdsInText, QueryError> {
        self.run("query_ids", tenant, move |context| {
            let (snapshot, cancelled) = (&context.snapshot, context.cancelled());
            let mut seen = HashSet::new();
            let tests = words.iter().filter_map(|word| Some((word, test_of(IdKind::Any, word)?)));
            let tests: Vec<(&String, IdTest)> =
                tests.filter(|(_, test)| seen.insert(test.ids().next())).collect();
            let mut answer = IdsInText::default();
            let mut coverage = Coverage::default();
            // Most words are no ids, and one lookup shows that for many of them.
            for chunk in tests.chunks(32) {
                let any = Predicate::Or(
                    chunk.iter().map(|(_, test)| Predicate::Id(test.clone())).collect(),
                );
                let first = snapshot.search(&first_match(any), &cancelled)?;
                coverage.include(first.coverage);
                if first.records.is_empty() {
                    continue;
                }
                for (word, test) in chunk {
                    let (records, counted) =
                        snapshot.count(&Predicate::Id(test.clone()), None, None, &cancelled)?;
                    coverage.include(counted);
                    if records > 0 && answer.ids.len() == IDS_FOUND {
                        let completeness = completeness(&coverage);
                        return Ok(IdsInText { more: true, completeness, ..answer });
                    }
                    let id = without_header(word).to_owned();
                    answer.ids.extend((records > 0).then_some(MeantId {
                        id,
                        records: Some(records),
                        kind: None,
                        service: None,
                    }));
                }
            }
            Ok(IdsInText { completeness: completeness(&coverage), ..answer })
        })
        .await
    }
}

/// Whether a valid query has steps, a condition on a known field, or quotes around all of it.
fn is_meant_as_query(text: &str, query: &Query) -> bool {
    let is_condition = |word: &str| {
        let word = word.trim_start_matches(['(', '-']);
        let name = word.find([':', '=', '>', '<', '!']).filter(|end| end + 1 < word.len());
        name.is_some_and(|end| {
            is_field_name(&word[..end]) && word[end..].starts_with([':', '>', '<', '!'])
        })
    };
    let is_quoted = text.starts_with('"') && text.ends_with('"') && text.matches('"').count() == 2;
    let has_steps =
        query.has_steps() || query.asks_for_patterns() || Query::pipe_position(text).is_some();
    let has_operator = |word: &str| {
        matches!(word, "OR" | "AND" | "NOT") || word.strip_prefix('-').is_some_and(is_certain_id)
    };
    let mut words = text.split_whitespace();
    has_steps
        || is_quoted
        || (!text.contains('\n') && words.any(|word| is_condition(word) || has_operator(word)))
}

/// The words of a text that may be ids, and their parts between the signs of keys and addresses.
fn candidates(text: &str) -> Vec<String> {
    let is_separator = |c: char| !c.is_ascii_graphic() || "\"'`<>()[]{},|*\\".contains(c);
    // The `Request-Id` of .NET begins with a bar and ends with a dot: `|b9e7f119-45d782aa.1.`.
    let with_bar = text.split(|c| c != '|' && is_separator(c));
    let with_bar = with_bar.filter_map(|word| Some(&word[word.find('|')?..]));
    let mut found = Vec::from_iter(with_bar.filter(|it| may_be_id(it)).map(str::to_owned));
    let pairs = url::form_urlencoded::parse(if text.contains('%') { text.as_bytes() } else { b"" });
    let decoded = Vec::from_iter(pairs.map(|(key, value)| format!("{key}={value}"))).join(" ");
    for word in text.split(is_separator).chain(decoded.split(is_separator)) {
        let value = word.split_once('=').map(|(_, value)| value);
        let parts = word.split(['=', '&', '?', '!', '#', '/', ';']).flat_map(|part| {
            [part]
                .into_iter()
                .chain(part.split_once(':').map(|(_, value)| value))
                .chain(part.split(':'))
        });
        let word = without_punctuation(word);
        // A header also has the id of a span, which opens the same journey.
        let parts = value
            .into_iter()
            .chain(parts)
            .filter(|_| without_header(word) == word)
            .map(without_punctuation);
        found.extend([word].into_iter().chain(parts).filter(|it| may_be_id(it)).map(str::to_owned));
    }
    found
}

fn may_be_id(word: &str) -> bool {
    let has_inner_capital =
        word.chars().skip(1).any(char::is_uppercase) && word.contains(char::is_lowercase);
    word.len() >= ID_BYTES_MIN
        && (word.contains(|c: char| c.is_ascii_digit()) || has_inner_capital || word.len() >= 16)
}

/// Whether a text is the beginning of a hex id, or an id as needle shortens it.
fn is_beginning(text: &str) -> bool {
    let (begins, ends) =
        text.split_once('…').or_else(|| text.split_once("...")).unwrap_or((text, ""));
    let is_hex = |part: &str| part.bytes().all(|byte| byte.is_ascii_hexdigit() || byte == b'-');
    let is_shortened = !ends.is_empty() && !text.contains(char::is_whitespace);
    is_long_enough(begins)
        && (is_shortened
            || (is_hex(begins)
                && ends.is_empty()
                && begins.contains(|c: char| c.is_ascii_digit())
                && text.parse::<jiff::civil::Date>().is_err()))
}

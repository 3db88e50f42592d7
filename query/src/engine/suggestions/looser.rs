//! Tries the conditions of a query in a looser meaning: within words, in all values, in any case.
//!
//! Each condition has *forms*, from the typed one to the loosest: `fail`, `*fail*`, `*:fail`,
//! `*:*fail*`. One probe with all conditions in their loosest forms shows whether there is more to
//! find. Then each condition gets its first form that finds as much.

use std::ops::Range;

use needle_api::Term;
use needle_storage::model::Record;
use needle_storage::predicate::pasted_ids::is_certain_id;
use needle_storage::predicate::{Field, Predicate, TextTest};

use super::Offer;
use super::typed::Typed;
use crate::engine::probes::{Matches, Prober};
use crate::language::{Query, listed, places, regex_text};
use crate::search::fields::named_values;

/// Nearly every record has a shorter text within some word.
const PART_BYTES_MIN: usize = 3;
/// Signs that a word was meant as a regular expression.
const REGEX_SIGNS: [&str; 9] = [".*", ".+", r"\d", r"\s", r"\w", "]+", "]*", ")?", "^"];

const WITHIN_WORDS: &str = "within words";
const IN_ANY_VALUE: &str = "in other fields";
const IN_ANY_CASE: &str = "in another case";

/// A way to write a condition.
#[derive(Clone)]
struct Form {
    text: String,
    /// What it adds to the typed one.
    how: Vec<&'static str>,
    /// Whether it searches all values, for which there is no index.
    reads_all: bool,
}

/// A condition of the query.
struct Loosened {
    place: Range<usize>,
    /// The typed form is the first, and each form finds at most what the last one finds.
    forms: Vec<Form>,
    /// The text of a word or a phrase without matches. A field in its place would lose those.
    words: Option<String>,
    chosen: usize,
}

/// The looser query that finds the most. If the typed one `has_matches`, its ids and its values are
/// evidently whole, so they stay as they are.
pub(super) fn offer(typed: &Typed<'_>, has_matches: bool, prober: &Prober<'_>) -> Option<Offer> {
    let terms = typed.positive_terms();
    let loosened = terms.iter().map(|term| loosened(term, &typed.text[term.range()], has_matches));
    let conditions = Vec::from_iter(loosened.filter(|it| it.forms.len() > 1));
    let mut search = LooserSearch { typed, prober, conditions };

    // The forms that an index narrows come first, because the time may end within the other probe.
    let mut best: Option<(Vec<usize>, Matches)> = None;
    let mut tried = vec![0; search.conditions.len()];
    for may_read_all in [false, true] {
        let loosest = search.loosest(may_read_all);
        if std::mem::replace(&mut tried, loosest.clone()) == loosest {
            continue;
        }
        search.choose(&loosest);
        if let Some(found) = search.further()
            && best.as_ref().is_none_or(|(_, known)| found.count > known.count)
        {
            best = Some((loosest, found));
        }
    }

    let (choice, further) = best?;
    search.choose(&choice);
    if further.is_whole {
        search.tighten(&further);
    }
    Some(Offer { query: search.query(), how: search.how(), further })
}

/// The query with each condition in its loosest form.
pub(super) fn loosest_query(typed: &Typed<'_>) -> String {
    let terms = typed.positive_terms();
    let all = Vec::from_iter(terms.iter().map(|it| loosened(it, &typed.text[it.range()], false)));
    let parts = all.iter().filter_map(|it| Some((it.place.clone(), &*it.forms.last()?.text)));
    typed.with(&Vec::from_iter(parts))
}

struct LooserSearch<'s> {
    typed: &'s Typed<'s>,
    prober: &'s Prober<'s>,
    conditions: Vec<Loosened>,
}

impl LooserSearch<'_> {
    /// The last form of each condition.
    fn loosest(&self, may_read_all: bool) -> Vec<usize> {
        let last = |it: &Loosened| it.forms.iter().rposition(|it| may_read_all || !it.reads_all);
        self.conditions.iter().map(|condition| last(condition).unwrap_or(0)).collect()
    }

    fn choose(&mut self, forms: &[usize]) {
        self.conditions.iter_mut().zip(forms).for_each(|(it, form)| it.chosen = *form);
    }

    fn query(&self) -> String {
        let parts = self.conditions.iter().map(|it| (it.place.clone(), &*it.forms[it.chosen].text));
        self.typed.with(&Vec::from_iter(parts))
    }

    /// The matches of the chosen forms that the typed query lacks.
    fn further(&self) -> Option<Matches> {
        if self.conditions.iter().all(|condition| condition.chosen == 0) {
            return None;
        }
        self.prober.matches(&self.typed.only_further(&self.query())?)
    }

    /// Gives each condition the first form that finds as much as the chosen one.
    fn tighten(&mut self, further: &Matches) {
        for at in 0..self.conditions.len() {
            self.conditions[at].add_field_of(&further.newest);
            let loosest = self.conditions[at].chosen;
            let is_enough = |form: &usize| {
                self.conditions[at].chosen = *form;
                self.further().is_some_and(|it| it.is_whole && it.count == further.count)
            };
            let first = (0..loosest).find(is_enough);
            self.conditions[at].chosen = first.unwrap_or(loosest);
        }
    }

    fn how(&self) -> String {
        let mut all = Vec::new();
        for how in self.conditions.iter().flat_map(|it| &it.forms[it.chosen].how) {
            if !all.contains(how) {
                all.push(*how);
            }
        }
        all.join(" or ")
    }
}

impl Loosened {
    /// Adds the form `pod:a` before `*:a`, if a field of an example has just this word.
    fn add_field_of(&mut self, example: &Record) {
        let Some(words) = self.words.as_ref().filter(|_| self.forms[self.chosen].reads_all) else {
            return;
        };
        let is_word = |(_, value): &(String, String)| value.eq_ignore_ascii_case(words);
        let Some((name, value)) = named_values(example).into_iter().find(is_word) else { return };

        let text = format!("{}:{}", listed(&name), listed(&value));
        self.forms.insert(1, Form { text, how: vec![IN_ANY_VALUE], reads_all: false });
        self.chosen += 1;
    }
}

fn loosened(term: &Term, written: &str, has_matches: bool) -> Loosened {
    let mut forms = vec![Form { text: written.to_owned(), how: Vec::new(), reads_all: false }];
    let mut words = None;
    match (&term.field, &term.value) {
        (None, _) => {
            forms.extend(forms_of_text(written, has_matches));
            words = (!has_matches).then(|| written.trim_matches('"').to_owned());
        }
        (Some(field), Some(value)) => forms.extend(forms_of_value(field, value, has_matches)),
        // The flags `-E` and `-F` search only the line, and a row may show a text of the server.
        (Some(field), None) if field == "needle.line" => {
            let pattern = written.split_once(':').map_or("", |(_, pattern)| pattern);
            forms.extend(forms_of_text(pattern, true).into_iter().filter(|_| !has_matches));
        }
        // A wildcard is compared with case, as is a regular expression.
        (Some(_), None) => {
            let pattern = written
                .split_once(':')
                .and_then(|(name, pattern)| Some(format!("{name}:{}", in_any_case(pattern)?)));
            let form = |text| Form { text, how: vec![IN_ANY_CASE], reads_all: false };
            forms.extend(pattern.map(form));
        }
    }
    forms.retain(|form| form.text == written || Query::parse(&form.text).is_ok());
    Loosened { place: term.range(), forms, words, chosen: 0 }
}

/// The looser forms of a word, a phrase or a regular expression.
fn forms_of_text(written: &str, has_matches: bool) -> Vec<Form> {
    let has_text = written.contains(char::is_alphanumeric);
    let is_telling = written.contains(char::is_alphabetic) && !is_certain_id(written);
    if written.starts_with("*:") || !has_text || has_matches && !is_telling {
        return Vec::new();
    }

    let is_regex = Query::parse(written)
        .is_ok_and(|query| matches!(query.filter(), Predicate::Text(TextTest::Regex(_))));
    let phrase = written.strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
    let inner = written.trim_matches(['*', '…']);
    let loose = match phrase {
        Some(phrase) => Some((format!("{}i", regex_text(&regex::escape(phrase))), WITHIN_WORDS)),
        None if is_regex => in_any_case(written).map(|text| (text, IN_ANY_CASE)),
        None if REGEX_SIGNS.iter().any(|sign| written.contains(sign)) => {
            Some((format!("{}i", regex_text(written)), "as a regular expression"))
        }
        // A shortened id has `…` in place of its middle.
        None if inner.len() >= PART_BYTES_MIN => {
            Some((format!("*{}*", inner.replace('…', "*")), WITHIN_WORDS))
        }
        None => None,
    };

    let in_all = |text: &str, mut how: Vec<&'static str>| {
        how.push(IN_ANY_VALUE);
        Form { text: format!("*:{text}"), how, reads_all: true }
    };
    match loose.filter(|(text, _)| text != written) {
        Some((text, how)) => {
            let loosest = in_all(&text, vec![how]);
            vec![Form { text, how: vec![how], reads_all: false }, in_all(written, vec![]), loosest]
        }
        None => vec![in_all(written, vec![])],
    }
}

/// The looser forms of `field:value`.
fn forms_of_value(field: &str, value: &str, has_matches: bool) -> Vec<Form> {
    let first_place = places(field).ok().and_then(|places| places.into_iter().next());
    let form = |text, how| Form { text, how: vec![how], reads_all: false };
    let name = listed(field);
    let escaped = regex::escape(value);
    let part = form(format!("{name}:{}i", regex_text(&escaped)), "with a part of the value");
    match first_place {
        _ if value.is_empty() => Vec::new(),
        // These ignore case, or have no text.
        None | Some(Field::Severity | Field::Time | Field::Duration | Field::SpanKind) => {
            Vec::new()
        }
        _ if ["kind", "status", "status_code"].contains(&field) => Vec::new(),
        Some(Field::Body | Field::Message) => vec![part],
        _ if has_matches && (is_certain_id(value) || !value.contains(char::is_alphabetic)) => {
            Vec::new()
        }
        _ => {
            let whole =
                form(format!("{name}:{}i", regex_text(&format!("^{escaped}$"))), IN_ANY_CASE);
            if has_matches { vec![whole] } else { vec![whole, part] }
        }
    }
}

/// A regular expression or a wildcard that ignores case; none for any other text.
fn in_any_case(pattern: &str) -> Option<String> {
    if !pattern.contains(char::is_alphabetic) || pattern.starts_with(['(', '"']) {
        None
    } else if pattern.starts_with('/') && pattern.ends_with('/') {
        Some(format!("{pattern}i"))
    } else if pattern.contains('*') && !pattern.contains('\\') && !pattern.ends_with("/i") {
        let pieces = Vec::from_iter(pattern.split('*').map(regex::escape));
        let whole = format!("^{}$", pieces.join(".*"));
        Some(format!("{}i", regex_text(whole.trim_start_matches("^.*").trim_end_matches(".*$"))))
    } else {
        None
    }
}

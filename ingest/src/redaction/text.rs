//! Finds what is to be redacted in one text, in one pass over its bytes, and replaces it.

use std::cmp::Reverse;
use std::collections::HashMap;
use std::ops::Range;

use aho_corasick::{AhoCorasick, AhoCorasickKind, MatchKind};
use regex::Regex;

use super::escapes::Unescaped;
use super::keys::{SecretKey, is_listed, names_id, names_mail_id};
use super::pairs::Pair;
use super::rules::{Kind, MARKER_START, Redaction, RedactionCounts};
use super::shapes::{CREDENTIALS, card_at, digits_at, email_at, password_of_url};
use crate::ids::IdFinder;

/// JSON in a string of JSON in the envelope of a shipper, with a URL in it.
const ESCAPE_LEVELS_MAX: usize = 4;
const CREDENTIAL_BYTES_MIN: usize = 12;
const KNOWN_KEYS_MAX: usize = 4_096;
/// A shorter value stands in many texts by chance.
const REPEATED_BYTES_MIN: usize = 3;
/// More values are searched with an automaton, so that the time stays linear.
const SEARCHED_SINGLY_MAX: usize = 8;

type Finding = (Range<usize>, Kind);

/// What a key says about its value.
#[derive(Clone, Copy, Default)]
pub(super) struct KeyMeaning {
    pub(super) secret: Option<SecretKey>,
    /// A trace, span or request id.
    pub(super) is_journey_id: bool,
    is_other_id: bool,
    is_mail_id: bool,
}

impl KeyMeaning {
    fn spares(self, kind: Kind) -> bool {
        (self.is_journey_id && kind.spares_ids())
            || (self.is_other_id && kind == Kind::Card)
            || (self.is_mail_id && kind == Kind::Email)
    }
}

pub(super) fn kind_of(secret: SecretKey) -> Kind {
    if secret == SecretKey::Listed { Kind::Key } else { Kind::Secret }
}

/// The values that were removed from a record by their keys, to find them where they have none.
pub(super) struct RemovedValues {
    values: Vec<(String, Kind)>,
    automaton: Option<AhoCorasick>,
}

impl RemovedValues {
    pub(super) fn new(mut values: Vec<(String, Kind)>) -> RemovedValues {
        // The credentials after a scheme such as `Bearer`.
        let credentials = Vec::from_iter(
            values
                .iter()
                .filter(|it| it.1 == Kind::Secret)
                .filter_map(|(value, kind)| Some((value.split_once(' ')?.1.to_owned(), *kind))),
        );
        values.extend(credentials);
        values.retain(|(value, _)| value.len() >= REPEATED_BYTES_MIN);
        let automaton = (values.len() > SEARCHED_SINGLY_MAX).then(|| {
            let mut builder = AhoCorasick::builder();
            builder
                .match_kind(MatchKind::LeftmostLongest)
                .kind(Some(AhoCorasickKind::NoncontiguousNFA));
            builder.build(values.iter().map(|(value, _)| value)).ok()
        });
        RemovedValues { values, automaton: automaton.flatten() }
    }

    pub(super) fn are_in(&self, text: &str) -> bool {
        let mut found = Vec::new();
        self.find(text, &mut found);
        !found.is_empty()
    }

    fn find(&self, text: &str, found: &mut Vec<Finding>) {
        let is_letter = |it: char| it.is_ascii_alphanumeric();
        let mut add = |start: usize, (value, kind): &(String, Kind)| {
            let end = start + value.len();
            if !text[..start].ends_with(is_letter) && !text[end..].starts_with(is_letter) {
                found.push((start..end, *kind));
            }
        };
        match &self.automaton {
            Some(all) => {
                all.find_iter(text).for_each(|it| add(it.start(), &self.values[it.pattern()]));
            }
            None => self.values.iter().for_each(|value| {
                text.match_indices(&value.0).for_each(|(start, _)| add(start, value));
            }),
        }
    }
}

/// What is known of the place of a text.
#[derive(Clone, Copy)]
pub(super) struct Context<'c> {
    pub(super) key: KeyMeaning,
    /// The ids of its record.
    pub(super) ids: &'c dyn Fn() -> Vec<String>,
    pub(super) removed: Option<&'c RemovedValues>,
}

impl Default for Context<'_> {
    fn default() -> Self {
        Context { key: KeyMeaning::default(), ids: &Vec::new, removed: None }
    }
}

/// Redacts the texts of one request.
pub(super) struct Redactor<'r> {
    pub(super) rules: &'r Redaction,
    id_keys: &'r IdFinder,
    keys: HashMap<Box<str>, KeyMeaning, ahash::RandomState>,
    pub(super) counts: RedactionCounts,
    /// The secrets that were replaced since the caller has taken them.
    pub(super) removed: Vec<(String, Kind)>,
}

impl<'r> Redactor<'r> {
    pub(super) fn new(rules: &'r Redaction, id_keys: &'r IdFinder) -> Redactor<'r> {
        let (keys, counts, removed) = Default::default();
        Redactor { rules, id_keys, keys, counts, removed }
    }

    pub(super) fn meaning_of(&mut self, key: &str) -> KeyMeaning {
        if let Some(known) = self.keys.get(key) {
            return *known;
        }
        let listed = is_listed(key, &self.rules.keys).then_some(SecretKey::Listed);
        let meaning = KeyMeaning {
            secret: listed.or_else(|| self.rules.secrets.then(|| SecretKey::of(key))?),
            is_journey_id: self.id_keys.kind_of(key).is_some(),
            is_other_id: names_id(key),
            is_mail_id: names_mail_id(key),
        };
        if self.keys.len() < KNOWN_KEYS_MAX {
            self.keys.insert(key.into(), meaning);
        }
        meaning
    }

    /// The text with markers; none if nothing is replaced.
    pub(super) fn text(&mut self, text: &str, context: Context<'_>) -> Option<String> {
        let mut found = self.find(text, context, 0);
        if found.is_empty() {
            return None;
        }
        found.retain(|(_, kind)| !context.key.spares(*kind));
        found.sort_unstable_by_key(|(part, kind)| (part.start, Reverse(part.end), *kind));
        spare_ids_and_markers(text, &(context.ids)(), &mut found);
        found.dedup_by(|(next, _), (part, _)| {
            let overlaps = next.start < part.end;
            part.end = if overlaps { part.end.max(next.end) } else { part.end };
            overlaps
        });
        let (mut redacted, mut copied) = (String::with_capacity(text.len()), 0);
        for (part, kind) in &found {
            let quote = missing_quote(text, part);
            redacted.extend([&text[copied..part.start], quote, &kind.marker(), quote]);
            copied = part.end;
            self.counts.0[*kind as usize] += 1;
            let needs_context = !matches!(kind, Kind::Email | Kind::Card);
            self.removed.extend(needs_context.then(|| (text[part.clone()].into(), *kind)));
        }
        (!found.is_empty()).then(|| redacted + &text[copied..])
    }

    fn find(&mut self, text: &str, context: Context<'_>, level: usize) -> Vec<Finding> {
        let mut found = Vec::new();
        let may_have_escapes = self.scan(text, &mut found);
        if self.rules.secrets && text.len() >= CREDENTIAL_BYTES_MIN && CREDENTIALS.is_match(text) {
            let all = CREDENTIALS.captures_iter(text).filter_map(|it| it.iter().flatten().last());
            found.extend(all.map(|secret| (secret.range(), Kind::Secret)));
        }
        self.rules.patterns.iter().for_each(|pattern| find_pattern(pattern, text, &mut found));
        context.removed.inspect(|removed| removed.find(text, &mut found));
        if may_have_escapes
            && level < ESCAPE_LEVELS_MAX
            && let Some(unescaped) = Unescaped::of(text)
        {
            found.iter_mut().for_each(|(part, _)| *part = unescaped.without_halves(part));
            let within = self.find(&unescaped.text, context, level + 1).into_iter();
            found.extend(within.map(|(part, kind)| (unescaped.in_original(&part), kind)));
        }
        found.retain(|(part, _)| !part.is_empty());
        found
    }

    /// None if the key before it names an id that may have this shape.
    fn unless_id(&mut self, text: &str, found: Finding) -> Option<Finding> {
        let key = Pair::of_value(text, found.0.start).map(|pair| self.meaning_of(pair.key));
        // An address that is no id of the record goes, also after the key of one.
        let key = key.map(|it| KeyMeaning {
            is_journey_id: it.is_journey_id && found.1 == Kind::Card,
            ..it
        });
        (!key.is_some_and(|key| key.spares(found.1))).then_some(found)
    }

    /// Finds shapes and pairs. Returns whether it has seen a byte with which escapes begin.
    fn scan(&mut self, text: &str, found: &mut Vec<Finding>) -> bool {
        let (bytes, rules) = (text.as_bytes(), self.rules);
        let (mut at, mut pairs_from, mut may_have_escapes) = (0, 0, false);
        while let Some(skipped) = bytes[at..].iter().position(|byte| IS_SIGN[usize::from(*byte)]) {
            let sign = at + skipped;
            at = sign + 1;
            match bytes[sign] {
                b'0'..=b'9' => {
                    at += digits_at(bytes, at);
                    let card = rules.cards.then(|| card_at(bytes, sign..at)).flatten();
                    found.extend(card.and_then(|card| self.unless_id(text, (card, Kind::Card))));
                }
                b'@' if rules.emails => {
                    let address = email_at(text, sign);
                    found.extend(address.and_then(|it| self.unless_id(text, (it, Kind::Email))));
                }
                b',' if !text[..sign].ends_with(['"', '\'']) => {}
                b':' if bytes[at..].starts_with(b"//") => {
                    if let Some(password) = password_of_url(text, at + 2).filter(|_| rules.secrets)
                    {
                        // The host is no part of an address.
                        (at, may_have_escapes) = (password.end + 1, true);
                        let user = text[sign..password.start].find('@').filter(|_| rules.emails);
                        found.extend(
                            user.and_then(|it| email_at(text, sign + it)).zip(Some(Kind::Email)),
                        );
                        found.push((password, Kind::Secret));
                    }
                }
                b':' | b'=' | b'>' | b',' if rules.has_keys() && sign >= pairs_from => {
                    let Some(pair) = Pair::at(text, sign) else { continue };
                    let Some(secret) = self.meaning_of(pair.key).secret else { continue };
                    let (value, is_secret) = pair.value(secret);
                    pairs_from = value.end;
                    found.extend(is_secret.then_some((value, kind_of(secret))));
                }
                b'\\' | b'%' | 0x1b => may_have_escapes = true,
                b'&' => may_have_escapes |= bytes[at..].iter().take(5).any(|it| *it == b';'),
                _ => {}
            }
        }
        may_have_escapes
    }
}

/// Redacts messages of the server that may quote a request.
pub(crate) fn redact_messages<'m>(
    rules: &Redaction,
    id_keys: &IdFinder,
    messages: impl IntoIterator<Item = &'m mut String>,
) {
    for message in messages.into_iter().filter(|_| rules.is_on()) {
        if let Some(redacted) = Redactor::new(rules, id_keys).text(message, Context::default()) {
            *message = redacted;
        }
    }
}

/// The bytes at which [`Redactor::scan`] stops.
static IS_SIGN: [bool; 256] = {
    let (mut table, signs, mut at) = ([false; 256], b"0123456789@:=>,&\\%\x1b", 0);
    while at < signs.len() {
        table[signs[at] as usize] = true;
        at += 1;
    }
    table
};

fn find_pattern(pattern: &Regex, text: &str, found: &mut Vec<Finding>) {
    if pattern.is_match(text) {
        let all = pattern.captures_iter(text).filter_map(|it| it.name("redact").or(it.get(0)));
        found.extend(all.map(|value| (value.range(), Kind::Pattern)));
    }
}

/// Removes the findings within ids, and within the markers of a text that was redacted before.
fn spare_ids_and_markers(text: &str, ids: &[String], found: &mut Vec<Finding>) {
    let ids = ids.iter().flat_map(|id| text.match_indices(id)).map(|(at, id)| at..at + id.len());
    let markers = text.match_indices(MARKER_START).filter_map(|(at, start)| {
        let rest = text[at + start.len()..].trim_start_matches(|it: char| it.is_ascii_lowercase());
        rest.starts_with(']').then(|| at..text.len() - rest.len() + 1)
    });
    let (mut ids, markers) = (Vec::from_iter(ids), Vec::from_iter(markers));
    ids.sort_unstable_by_key(|id| (id.start, id.end));
    let is_within = |all: &[Range<usize>], part: &Range<usize>| {
        let earlier = &all[..all.partition_point(|it| it.start <= part.start)];
        earlier.last().is_some_and(|it| part.end <= it.end)
    };
    found.retain(|(part, kind)| {
        !(is_within(&markers, part) || kind.spares_ids() && is_within(&ids, part))
    });
}

/// The quote that keeps JSON valid if the marker replaces a number, an array or an object. It has
/// the backslashes of the quote of the key.
fn missing_quote<'t>(text: &'t str, value: &Range<usize>) -> &'t str {
    let key = text[..value.start].trim_end_matches(' ').strip_suffix(':').unwrap_or_default();
    let is_whole = text[value.end..].trim_start().starts_with([',', '}']);
    let name = key.strip_suffix('"').filter(|_| is_whole);
    name.map_or("", |name| &key[name.trim_end_matches('\\').len()..])
}

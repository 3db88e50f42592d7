//! Chooses between the keys of a line that have the same role, such as the logger's `ts` and a
//! user's `timestamp`. The first of these counts:
//!
//! 1. The key that a line format names.
//! 2. A key that nearly all lines of the source have.
//! 3. A key at the place where loggers write their own: in one row at the start of the line, up to
//!    the message; or the message at its end.
//! 4. The order of the lists in [`keys`](super::keys).

use std::borrow::Cow;
use std::cmp::Reverse;

use super::evidence::Evidence;
use super::fields::Field;
use super::keys::{KeyRole, Role, role_of};
use super::pairs;
use super::service_keys::OF_PEERS;
use crate::line_formats::FormatKeys;

/// So many lines of a source vote.
const VOTES_MAX: usize = 32;

/// How many lines of a source have each key with a role.
#[derive(Debug, Default)]
pub(super) struct KeyVotes {
    lines: usize,
    /// By the place of the key in the lists.
    counts: Vec<(u16, usize)>,
}

impl KeyVotes {
    pub(super) fn is_complete(&self) -> bool {
        self.lines >= VOTES_MAX
    }

    pub(super) fn add(&mut self, fields: &[Field<'_>]) {
        if self.is_complete() {
            return;
        }
        self.lines += 1;
        let mut orders =
            Vec::from_iter(fields.iter().filter_map(|it| Some(role_of(&it.key)?.order)));
        orders.sort_unstable();
        orders.dedup();
        for order in orders {
            match self.counts.iter_mut().find(|(known, _)| *known == order) {
                Some((_, count)) => *count += 1,
                None => self.counts.push((order, 1)),
            }
        }
    }

    /// Counts a line of text, if it is nothing but pairs.
    pub(super) fn add_pairs(&mut self, text: &str) {
        let has_pairs = || text.split(' ').next().is_some_and(|word| word.contains('='));
        if !self.is_complete()
            && has_pairs()
            && let Some(fields) = pairs::line(text)
        {
            self.add(&fields);
        }
    }

    fn has_settled(&self, key: KeyRole) -> bool {
        let is_it =
            |(order, count): &(u16, usize)| *order == key.order && 10 * count >= 9 * self.lines;
        self.counts.iter().any(is_it)
    }
}

/// What is known of the keys of a source.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct SourceKeys<'k> {
    pub(super) votes: Option<&'k KeyVotes>,
    pub(super) named: Option<&'k FormatKeys>,
    /// The [`listed_candidates`] of the line, if its shape has them.
    pub(super) listed: Option<&'k [Candidate]>,
    /// Whether version 0.1.0 has accepted the request. Only its lists chose the keys, unless a line
    /// began like those of Go's slog.
    pub(super) is_of_earlier_version: bool,
}

/// A field whose key has a role.
#[derive(Clone, Copy, Debug)]
pub(super) struct Candidate {
    pub(super) key: KeyRole,
    /// Its place among the fields.
    pub(super) at: usize,
    /// 0 if a format names it, 1 if it is settled, else 2.
    pub(super) rank: u8,
}

/// The fields that say something, by role, and the best of a role first.
pub(super) fn candidates<'k>(fields: &[Field<'_>], keys: SourceKeys<'k>) -> Cow<'k, [Candidate]> {
    let mut all =
        keys.listed.map_or_else(|| listed_candidates(fields, keys.named).into(), Cow::from);
    let is_contest = |pair: &[Candidate]| {
        pair[0].key.role == pair[1].key.role && pair[0].key.role != Role::Service
    };
    let begins_like_slog = || fields.iter().map(|it| &*it.key).take(2).eq(["time", "level"]);
    if all.windows(2).any(is_contest) && (!keys.is_of_earlier_version || begins_like_slog()) {
        let all = all.to_mut();
        let can_win = |it: &Candidate| can_be_loggers(it.key, &fields[it.at].key);
        for it in all.iter_mut().filter(|it| it.rank > 0 && can_win(it)) {
            it.rank -= u8::from(keys.votes.is_some_and(|votes| votes.has_settled(it.key)));
        }
        let own = places_of_logger(fields);
        all.sort_by_key(|it| (it.key.role, it.rank, !(can_win(it) && own.contains(&Some(it.at)))));
    }
    all
}

/// The same in the order of the lists. It depends only on the keys of the fields.
pub(super) fn listed_candidates(
    fields: &[Field<'_>],
    named: Option<&FormatKeys>,
) -> Vec<Candidate> {
    let has = |key: &str| fields.iter().any(|field| field.key.eq_ignore_ascii_case(key));
    let candidate = |(at, field): (usize, &Field<'_>)| {
        let named = named.and_then(|named| named_role(named, &field.key));
        let key = named.or_else(|| role_of(&field.key))?;
        Some(Candidate { key, at, rank: if named.is_some() { 0 } else { 2 } })
    };
    let mut all = Vec::from_iter(fields.iter().enumerate().filter_map(candidate));
    let names_service = named.is_some_and(|named| named.service.is_some());
    all.retain(|Candidate { key, at, rank }| {
        let is_of_peer = |(own, beside): &(&str, &str)| fields[*at].key == *own && has(beside);
        *rank == 0
            || key.beside.is_none_or(has)
                && !(key.role == Role::Service
                    && (names_service || OF_PEERS.iter().any(is_of_peer)))
    });
    // Beside a message, `data` and its like hold what the message is about.
    if all.iter().any(|it| it.key.role == Role::Text && !it.key.is_in_payload) {
        all.retain(|it| !it.key.is_in_payload);
    }
    // Of a repeated key the last counts.
    all.sort_unstable_by_key(|it| (it.key.role, it.rank, it.key.order, Reverse(it.at)));
    all
}

fn named_role(named: &FormatKeys, key: &str) -> Option<KeyRole> {
    let FormatKeys { time, level, message, service } = named;
    let all =
        [(time, Role::Time), (level, Role::Level), (message, Role::Text), (service, Role::Service)];
    let (_, role) = all.into_iter().find(|(name, _)| name.as_deref() == Some(key))?;
    Some(KeyRole { role, order: 0, beside: None, evidence: Evidence::Stated, is_in_payload: false })
}

/// Whether a key may come before one that the lists prefer. `date` is when Fluent Bit read a line,
/// and the further keys of texts only stand in for a message.
fn can_be_loggers(role: KeyRole, key: &str) -> bool {
    match role.role {
        Role::Time => key != "date" && !key.contains('.'),
        Role::Text => {
            ["message", "msg", "@m", "@message"].iter().any(|it| it.eq_ignore_ascii_case(key))
        }
        Role::Level => role.evidence == Evidence::Stated,
        Role::Service => false,
    }
}

/// The places of the keys that the logger seems to have written, by their roles.
fn places_of_logger(fields: &[Field<'_>]) -> [Option<usize>; 3] {
    /// Loggers write these before the message, too.
    const OTHERS: [&str; 6] = ["date", "@version", "logger", "thread", "caller", "source"];
    let role = |field: &Field<'_>| role_of(&field.key).map(|key| key.role);
    let mut places = [None; 3];
    for (at, field) in fields.iter().enumerate() {
        if OTHERS.iter().any(|other| field.key.starts_with(other)) && field.key != "datetime" {
            continue;
        }
        match role(field).and_then(|role| places.get_mut(role as usize)) {
            Some(place @ None) => *place = Some(at),
            _ => break,
        }
        if places[Role::Text as usize].is_some() {
            return places;
        }
    }
    let is_last = places != [None; 3] && fields.last().and_then(role) == Some(Role::Text);
    [None, is_last.then(|| fields.len() - 1), None]
}

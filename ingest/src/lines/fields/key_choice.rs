//! Chooses between the keys of a line that have the same role, such as the logger's `ts` and a
//! user's `timestamp`. The first of these counts:
//!
//! 1. A key that a user has stated.
//! 2. A key that was learned, because nearly all lines of the source have it.
//! 3. A key at the place where loggers write their own: in one row at the start of the line, up to
//!    the message; or the message at its end.
//! 4. The order of the lists in [`keys`](super::keys).

use std::borrow::Cow;
use std::cmp::Reverse;

use super::Field;
use super::evidence::Evidence;
use super::keys::{KeyRole, Role, role_of};
use super::service_keys::OF_PEERS;
use crate::line_formats::{CompiledFormat, Keys, LineFormat};

/// The keys that the format of a source names for the time, the message, the level and the service.
#[derive(Debug, Default)]
pub(crate) struct NamedKeys {
    stated: Vec<(String, Role)>,
    learned: Vec<(String, Role)>,
    /// Those of the learned keys that the lists lack.
    unlisted: Vec<(String, Role)>,
    /// Whether no listed key names the service.
    names_service: bool,
}

impl NamedKeys {
    pub(crate) fn of(format: &CompiledFormat) -> NamedKeys {
        let keys = |format: &LineFormat| {
            let LineFormat { time_key, level_key, message_key, line_key, service_key, .. } = format;
            let all = [
                (time_key, Role::Time),
                (level_key, Role::Level),
                (line_key, Role::Text),
                (message_key, Role::Text),
                (service_key, Role::Service),
            ];
            let with_role = |(keys, role): (&Option<Keys>, Role)| {
                keys.clone().unwrap_or_default().0.into_iter().map(move |key| (key, role))
            };
            Vec::from_iter(all.into_iter().flat_map(with_role))
        };
        let mut stated = keys(&format.stated);
        // `named_fields` tests the values.
        stated.retain(|named| named.1 != Role::Service || format.stated.service_values.is_empty());
        let mut learned = keys(&format.parts);
        learned.retain(|named| named.1 != Role::Service && !stated.contains(named));
        let mut unlisted = learned.clone();
        unlisted.retain(|(key, role)| role_of(key).is_none_or(|listed| listed.role != *role));
        NamedKeys { stated, learned, unlisted, names_service: format.stated.service_key.is_some() }
    }

    /// Whether the lists alone find all keys that may have a role.
    fn are_listed(&self) -> bool {
        self.stated.is_empty() && self.unlisted.is_empty() && !self.names_service
    }

    /// The role and the rank of a key that the lists do not decide on.
    fn find(&self, key: &str) -> Option<(KeyRole, u8)> {
        let within = |all: &[(String, Role)]| {
            let order = all.iter().position(|(own, _)| own == key)?;
            let (role, order, evidence) = (all[order].1, order as u16, Evidence::Stated);
            Some(KeyRole { role, order, beside: None, evidence, is_in_payload: false })
        };
        within(&self.stated).map(|key| (key, 0)).or_else(|| Some((within(&self.unlisted)?, 1)))
    }
}

/// What is known of the keys of a source.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct SourceKeys<'k> {
    pub(crate) named: Option<&'k NamedKeys>,
    /// The [`listed_candidates`] of the line, if its shape has them.
    pub(crate) listed: Option<&'k [Candidate]>,
}

/// A field whose key has a role.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Candidate {
    pub(crate) key: KeyRole,
    /// Its place among the fields.
    pub(crate) at: usize,
    /// 0 if it is stated, 1 if it is learned, else 2.
    pub(crate) rank: u8,
}

/// The fields that say something, by role, and the best of a role first.
pub(crate) fn candidates<'k>(fields: &[Field<'_>], keys: SourceKeys<'k>) -> Cow<'k, [Candidate]> {
    let listed = keys.listed.filter(|_| keys.named.is_none_or(NamedKeys::are_listed));
    let mut all = listed.map_or_else(|| listed_candidates(fields, keys.named).into(), Cow::from);
    let is_contest = |pair: &[Candidate]| {
        pair[0].key.role == pair[1].key.role && pair[0].key.role != Role::Service
    };
    if all.windows(2).any(is_contest) {
        let all = all.to_mut();
        let can_win = |it: &Candidate| can_be_loggers(it.key, &fields[it.at].key);
        let learned = keys.named.map_or(&[][..], |named| &named.learned);
        for it in all.iter_mut().filter(|it| it.rank == 2) {
            it.rank -= u8::from(learned.iter().any(|(key, _)| *key == fields[it.at].key));
        }
        let own = places_of_logger(fields);
        all.sort_by_key(|it| (it.key.role, it.rank, !(can_win(it) && own.contains(&Some(it.at)))));
    }
    all
}

/// The same in the order of the lists. It depends only on the keys of the fields.
pub(crate) fn listed_candidates(fields: &[Field<'_>], named: Option<&NamedKeys>) -> Vec<Candidate> {
    let has = |key: &str| fields.iter().any(|field| field.key.eq_ignore_ascii_case(key));
    let candidate = |(at, field): (usize, &Field<'_>)| {
        let named = named.and_then(|named| named.find(&field.key));
        let (key, rank) = named.or_else(|| Some((role_of(&field.key)?, 2)))?;
        Some(Candidate { key, at, rank })
    };
    let mut all = Vec::from_iter(fields.iter().enumerate().filter_map(candidate));
    let names_service = named.is_some_and(|named| named.names_service);
    all.retain(|Candidate { key, at, rank }| {
        let is_of_peer = |(own, beside): &(&str, &str)| fields[*at].key == *own && has(beside);
        *rank < 2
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

/// Whether a key may come before one that the lists prefer. `date` is when Fluent Bit read a line,
/// and the further keys of texts only stand in for a message.
pub(crate) fn can_be_loggers(role: KeyRole, key: &str) -> bool {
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

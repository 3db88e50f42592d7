//! Gives a value the key under which journeys, error groups and services look for it.
//!
//! A record keeps its attributes as they were sent. It gets a copy of a value that has a meaning,
//! if that stands in a map of OTLP, or under another spelling of the key of an exception.

use needle_storage::model::conventions::{
    CUSTOMER, Convention, EXCEPTION_MESSAGE, EXCEPTION_TYPE, METHOD, PATH, ROUTE, STACK_TRACE,
    STATUS, URL, keys_for_durations,
};
use needle_storage::model::{AttributesBuilder, ValueKind};

use super::keys::{Role, role_of};
use super::stated_keys::StatedKeys;
use super::{Field, FieldValue};
use crate::ids::plain_bytes;
use crate::members::for_each_member;

const OF_EXCEPTIONS: [Convention; 3] = [EXCEPTION_TYPE, EXCEPTION_MESSAGE, STACK_TRACE];
const OF_REQUESTS: [Convention; 6] = [METHOD, PATH, ROUTE, URL, STATUS, CUSTOMER];

/// Returns the members of the staged maps that have a meaning, such as `res.statusCode`, unless an
/// attribute has that meaning.
pub(crate) fn members_with_meaning(attributes: &AttributesBuilder) -> Vec<Field<'static>> {
    let mut members = Vec::new();
    for (key, _, json) in attributes.staged().filter(|(_, kind, _)| *kind == ValueKind::Map) {
        for_each_member(key, json, &mut |key, value| {
            if has_meaning(key) {
                members.push(Field::new(key.to_owned(), FieldValue::of(value)));
            }
        });
    }
    if !members.is_empty() {
        let none = StatedKeys::default();
        let hides = none.hidden_by(attributes.staged().map(|(key, ..)| key));
        members.retain(|member| !hides(&member.key));
    }
    members
}

fn has_meaning(key: &str) -> bool {
    OF_REQUESTS.iter().any(|convention| convention.has(key))
        || keys_for_durations().any(|usual| usual == key)
        || role_of(key).is_some_and(|it| it.role == Role::Level)
        || OF_EXCEPTIONS.iter().any(|convention| usual_key(*convention, key).is_some())
}

/// Returns the parts of an exception that are staged only under a key in another case or with other
/// separators, such as `ExcInfo`.
pub(crate) fn respelled_exception(attributes: &AttributesBuilder) -> Vec<Field<'static>> {
    let texts = || attributes.staged().filter(|(_, kind, _)| *kind == ValueKind::String);
    let respelled = |convention: Convention| {
        let (key, text) =
            texts().find_map(|(key, _, text)| Some((usual_key(convention, key)?, text)))?;
        let has_usual_key = texts().any(|(key, ..)| convention.has(key));
        (!has_usual_key).then(|| Field::text(key, text.to_owned()))
    };
    OF_EXCEPTIONS.into_iter().filter_map(respelled).collect()
}

fn usual_key(convention: Convention, key: &str) -> Option<&'static str> {
    // A logger may put the exception into its context: `context.exception.message`.
    let key = key.rfind(".exception.").map_or(key, |dot| &key[dot + 1..]);
    let key = if key == "exception.class" { "exception.type" } else { key };
    convention.keys().find(|usual| plain_bytes(usual).eq(plain_bytes(key)))
}

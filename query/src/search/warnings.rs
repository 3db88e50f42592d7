//! Adds warnings to responses of queries that may not mean what the user intended: a field that no
//! record has, or a word that was intended as an operator. Warnings do not change the result.

use std::collections::{BTreeMap, BTreeSet};

use needle_api::MarkKind;
use needle_sql::note_on_list;
use needle_sql::steps::{Expression, Function, Part, Step};
use needle_storage::FieldCounts;
use needle_storage::model::{ORIGINAL_KEY, Within};
use needle_storage::predicate::{Comparison, Field, FieldTest, Literal, Predicate, TextTest};

use super::whole_records::is_of_parts;
use crate::language::{
    LEVELS, NAMES, Query, describe, fallback_keys, has_other_meaning, is_beside_status,
    is_fallback, nearest,
};

/// The fields of so many shards count for every query, beside those of its time range.
pub(crate) const NEWEST_SHARDS: usize = 32;

/// Adds to a warning on a missing field that not all records were asked.
pub(crate) fn limit_to_range(warning: &mut String) {
    *warning =
        warning.replacen("no record has the field", "no record of this time has the field", 1);
}

/// The warnings for a query whose result `is_empty` or not. `known` returns the existing fields:
/// first only those that are cheap to read, and all of them before a field is reported as missing.
pub(crate) fn of(
    predicate: &Predicate,
    steps: &[Step],
    is_empty: bool,
    known: impl Fn(Known) -> Option<FieldCounts>,
) -> Vec<String> {
    let mut notes = BTreeSet::new();
    let mut named = Vec::new();
    for_each_test(predicate, &mut |leaf| {
        if let Predicate::Field { field, .. } = leaf
            && !is_fallback(field)
            && !is_place_of_line(field)
            && name(field).is_some_and(|name| !has_other_meaning(&name))
        {
            named.push(field);
        }
        notes.extend(ordered_by_name(leaf, &known));
        if is_empty {
            notes.extend(about_nothing(leaf));
        }
    });
    for extent in [Known::Newest(1), Known::Newest(NEWEST_SHARDS), Known::Noted, Known::All] {
        if !named.is_empty()
            && let Some(known) = known(extent)
        {
            notes.extend(on_lists(steps, &known));
            let present: Vec<_> = named
                .iter()
                .filter(|field| !is_absent(field, &known))
                .map(|field| name(field))
                .collect();
            named.retain(|field| !present.contains(&name(field)));
            if extent == Known::All {
                notes.extend(named.iter().filter_map(|field| absent(field, &known)));
            }
        }
    }
    notes.into_iter().collect()
}

/// The warnings for the names of fields that stand as words in a `where`, as in
/// `where user_id is not null`.
pub(crate) fn on_words_in_where(
    query: &Query,
    known: impl Fn() -> Option<FieldCounts>,
) -> Vec<String> {
    let text = query.translated_text();
    if !text.contains('|') {
        return Vec::new();
    }
    let terms = describe(text, None).clauses.into_iter().skip(1).flat_map(|clause| clause.terms);
    let places = terms.filter(|term| term.field.is_none()).map(|term| term.range());
    let is_name = |word: &&str| word.chars().all(|c| c.is_alphanumeric() || "_.-".contains(c));
    let words = Vec::from_iter(places.map(|place| &text[place]).filter(is_name));
    let Some(known) = words.first().and_then(|_| known()) else { return Vec::new() };

    let is_field = |word: &&str| {
        NAMES.contains(word)
            || known.attributes.contains_key(*word)
            || known.resource.contains_key(*word)
    };
    let warning = |name| {
        format!(
            "`{name}` is searched for as a word: to test the field, write `{name}:*`, \
             `{name}!=null` or `{name}:*text*`"
        )
    };
    words.into_iter().filter(is_field).map(warning).collect()
}

/// Says why the text of a condition is probably read otherwise than it is meant. Where a wrong
/// selection does harm, as in a deletion or the filter of a reader, that is an error.
pub fn misreading(query: &Query) -> Option<String> {
    if lacks_value(query.text()) {
        return Some("a field has no value after its `:`: add it, or use quotes".to_owned());
    }
    let slip = unread_operator(query.translated_text());
    query.hints().iter().cloned().chain(slip).chain(of(query.filter(), &[], true, |_| None)).next()
}

/// Names the first word or value that looks like an operator, or like a list.
fn unread_operator(condition: &str) -> Option<String> {
    const OPERATORS: [&str; 5] = ["<>", "!:", "~=", "=>", "=<"];
    describe(condition, None).tokens.into_iter().find_map(|token| {
        let text = &condition[token.start..token.end];
        let is_operator = match token.kind {
            MarkKind::Word => {
                OPERATORS.iter().any(|it| text.contains(it))
                    || text.chars().all(|it| it.is_ascii_punctuation() && it != '*')
            }
            MarkKind::Value => text.starts_with(['=', '!', '<', '>', '~']),
            _ => false,
        };
        let advice = if is_operator {
            "negate with `-name:value` or `name!=value`"
        } else if token.kind == MarkKind::Value && text.contains(',') {
            "write a list as `name:(a, b)`"
        } else {
            return None;
        };
        Some(format!("`{text}` is read as a text: {advice}, or use quotes"))
    })
}

/// Whether a word outside of quotes ends with `:`. A search takes `user.id:` for a word.
fn lacks_value(condition: &str) -> bool {
    let unescaped = condition.replace("\\\\", "_").replace("\\\"", "_");
    let unquoted = Vec::from_iter(unescaped.split('"').step_by(2)).join("_");
    unquoted.split(|it: char| it.is_whitespace() || it == ')').any(|word| word.ends_with(':'))
}

/// What a condition tests, without its values.
pub(crate) fn tested_names(predicate: &Predicate) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for_each_test(predicate, &mut |leaf| {
        names.extend(match leaf {
            Predicate::Field { field, .. } if is_fallback(field) => None,
            Predicate::Field { field, .. } => {
                name(field).or_else(|| Some(format!("{field:?}").to_lowercase()))
            }
            Predicate::Text(_) | Predicate::AnyValue(_) => Some("text".to_owned()),
            Predicate::Id(_) | Predicate::HasId(_) => Some("id".to_owned()),
            _ => Some("kind".to_owned()),
        });
    });
    names
}

/// The warnings for the fields whose values some steps read from a list.
fn on_lists(steps: &[Step], known: &FieldCounts) -> Vec<String> {
    let mut notes = Vec::new();
    for step in steps {
        step.visit(&mut |part| {
            if let Part::Value(Expression::Stored(field)) = part {
                notes.extend(note_on_list(&field.name, known));
            }
            // A field beside others is the fallback of one that `expand` or `parse` has made.
            !matches!(part, Part::Value(Expression::Call(Function::Coalesce, _)))
        });
    }
    notes
}

/// The warning for a comparison by order with a text that is the name of an attribute.
fn ordered_by_name(
    leaf: &Predicate,
    known: impl Fn(Known) -> Option<FieldCounts>,
) -> Option<String> {
    let Predicate::Field { field, test: FieldTest::Compare(order, literal) } = leaf else {
        return None;
    };
    let (name, other) = (&keys(field)?[0], &literal.text);
    let is_name = *order != Comparison::Equal && other.starts_with(char::is_alphabetic);
    (is_name && known(Known::Noted)?.attributes.contains_key(other)).then(|| {
        format!(
            "`{name}` is compared with the text `{other}`: for the field, write `${other}` in a \
             `| where`"
        )
    })
}

/// Which of the existing fields are read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Known {
    /// The fields that are listed in batches, and in so many of the newest shards.
    Newest(usize),
    /// The fields that are listed in batches and shards.
    Noted,
    /// All fields, even if the records have to be read.
    All,
}

/// Calls `visit` for every condition that contains no other conditions.
fn for_each_test<'a>(predicate: &'a Predicate, visit: &mut impl FnMut(&'a Predicate)) {
    match predicate {
        _ if crate::services::requests::is_resolved(predicate) => {}
        _ if is_beside_status(predicate) || is_of_parts(predicate) => {}
        Predicate::And(inner) | Predicate::Or(inner) => {
            inner.iter().for_each(|inner| for_each_test(inner, visit));
        }
        Predicate::Not(inner) => for_each_test(inner, visit),
        leaf => visit(leaf),
    }
}

/// The attribute keys of a field. `event.name` is the alternative of another field and does not
/// count.
pub(super) fn keys(field: &Field) -> Option<&[String]> {
    field.keys().filter(|keys| keys[0] != "event.name")
}

/// Whether it is a place of `needle.line`, which many logs lack.
fn is_place_of_line(field: &Field) -> bool {
    matches!(field, Field::Attribute(keys) if keys == &[ORIGINAL_KEY])
}

/// The name of a field as it is written in a query.
fn name(field: &Field) -> Option<String> {
    let key = &keys(field)?[0];
    Some(match field {
        Field::Within(Within::Scope, _) => format!("scope.{key}"),
        Field::Within(Within::Events, _) => format!("event.{key}"),
        Field::Within(Within::Links, _) => format!("link.{key}"),
        _ => key.clone(),
    })
}

fn is_absent(field: &Field, known: &FieldCounts) -> bool {
    let own = keys(field).unwrap_or_default();
    let named = own.first().filter(|_| matches!(field, Field::Anywhere(_)));
    let keys = &[own, &named.map(|name| fallback_keys(name)).unwrap_or_default()].concat();
    let is_in = |known: &BTreeMap<String, _>| keys.iter().any(|key| known.contains_key(key));
    let is_within = |within: &Within| known.may_hold_within(*within, keys, true);
    let is_known = match field {
        Field::Attribute(_) => is_in(&known.attributes),
        Field::Resource(_) => is_in(&known.resource),
        Field::Within(within, _) => is_within(within),
        Field::Any(_) => is_in(&known.attributes) || is_in(&known.resource),
        _ => {
            is_in(&known.attributes) || is_in(&known.resource) || Within::ALL.iter().any(is_within)
        }
    };
    !known.more && !is_known
}

fn absent(field: &Field, known: &FieldCounts) -> Option<String> {
    let name = name(field)?;
    let is_placed = matches!(field, Field::Attribute(_) | Field::Resource(_));
    if is_placed && !is_absent(&Field::Anywhere(keys(field)?.to_vec()), known) {
        let place = if matches!(field, Field::Resource(_)) { "resource" } else { "record" };
        return Some(format!(
            "no {place} has `{name}`, but it exists elsewhere: use {name}:... to search everywhere"
        ));
    }
    let all = [&known.attributes, &known.resource, &known.scope, &known.events, &known.links];
    let candidates: Vec<&str> = NAMES
        .into_iter()
        .chain(["exception"])
        .chain(all.into_iter().flat_map(|known| known.keys()).map(String::as_str))
        .filter(|candidate| *candidate != name)
        .collect();
    let is_operand = |part: &str| candidates.contains(&part) || part.parse::<f64>().is_ok();

    // The prefix `attr.` may be a part of the key.
    let with_prefix = || nearest(&format!("attr.{name}"), &candidates).filter(|_| is_placed);
    Some(match nearest(&name, &candidates).or_else(with_prefix) {
        _ if name.split(['+', '-', '*', '/', '%']).all(|part| part != name && is_operand(part)) => {
            format!("no record has the field `{name}`: to compute, put spaces around the operator")
        }
        Some(meant) => format!("no record has the field `{name}`; did you mean `{meant}`?"),
        None => format!(
            "no record has the field `{name}`: to search for the whole text, put it in quotes"
        ),
    })
}

/// A possible reason why nothing was found.
fn about_nothing(leaf: &Predicate) -> Option<String> {
    match leaf {
        Predicate::Text(TextTest::Word(word)) if ["and", "or", "not"].contains(&word.as_str()) => {
            Some(format!(
                "`{word}` is searched for as a word: write {} in capitals to combine conditions",
                word.to_uppercase()
            ))
        }
        Predicate::Field {
            field: Field::Severity,
            test:
                FieldTest::Compare(
                    Comparison::Equal,
                    Literal { text, severity: None, number: None, .. },
                ),
        } => nearest(text, &LEVELS)
            .map(|level| format!("`{text}` is not a level; did you mean {level}?")),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::parse;

    fn warnings(query: &str, is_empty: bool) -> Vec<String> {
        let key = |name: &str| (name.to_owned(), BTreeMap::from([('s', 1)]));
        let known = FieldCounts {
            attributes: BTreeMap::from([
                key("user.id"),
                key("regionName"),
                ("tags".to_owned(), BTreeMap::from([('a', 1)])),
            ])
            .into(),
            resource: BTreeMap::from([key("host.name")]).into(),
            events: BTreeMap::from([key("exception.type")]).into(),
            ..FieldCounts::default()
        };
        of(&parse(query).expect("a query"), &[], is_empty, |_| Some(known.clone()))
    }

    #[test]
    fn an_unknown_field_is_reported_with_a_suggestion() {
        for (query, note) in [
            ("servce:web", "no record has the field `servce`; did you mean `service`?"),
            ("-levl:error", "no record has the field `levl`; did you mean `level`?"),
            ("regionname:eu", "no record has the field `regionname`; did you mean `regionName`?"),
            (
                "attr.host.name:a",
                "no record has `host.name`, but it exists elsewhere: use host.name:... to search \
                 everywhere",
            ),
            ("has:exeption", "no record has the field `exeption`; did you mean `exception`?"),
            (
                "event.excepton.type:a",
                "no record has the field `event.excepton.type`: to search for the whole text, put \
                 it in quotes",
            ),
            (
                "localhost:8080",
                "no record has the field `localhost`: to search for the whole text, put it in \
                 quotes",
            ),
        ] {
            assert_eq!(warnings(query, false), [note], "{query}");
        }
        for query in [
            "exception.type:x",
            "event.exception.type:x",
            "exception:*",
            "tags.name:x",
            "name:x",
            "ts:5",
            "user.id:7",
            "host:a",
            "service:web level:error (kind:log OR duration>1s)",
            "event:x",
            "timeout",
        ] {
            assert_eq!(warnings(query, true), Vec::<String>::new(), "{query}");
        }
    }

    #[test]
    fn an_empty_result_has_a_hint_at_the_likely_mistake() {
        for (query, part) in [("a or b", "OR in capitals"), ("level:erorr", "did you mean error?")]
        {
            assert!(
                warnings(query, true).iter().any(|note| note.contains(part)),
                "{query}: {:?}",
                warnings(query, true)
            );
            assert_eq!(warnings(query, false), Vec::<String>::new(), "{query}");
        }
    }

    #[test]
    fn a_text_that_looks_like_an_operator_or_a_list_is_a_misreading() {
        let reason = |text| misreading(&Query::parse(text).unwrap());
        for text in
            ["a<>b", "a <> b", "- service:b", "! b", "a!==b", "a!:b", "a:!b", "-service:a,b"]
        {
            assert!(reason(text).is_some_and(|it| it.contains("is read as a text")), "{text}");
        }
        for text in ["-a:b", "a!=b", "a:>5", "a:(b,c)", "a:\"b,c\"", "\"<>\"", "/a?b=c", "* -b"] {
            assert_eq!(reason(text), None, "{text}");
        }
    }

    #[test]
    fn no_field_is_reported_as_missing_if_the_list_of_fields_is_incomplete() {
        let known = FieldCounts { more: true, ..FieldCounts::default() };
        assert_eq!(
            of(&parse("servce:web").expect("a query"), &[], true, |_| Some(known.clone())),
            Vec::<String>::new()
        );
    }
}

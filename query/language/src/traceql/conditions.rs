//! Translates a selection of spans into one condition on a span.
//!
//! TraceQL compares only values of the same type, and an absent value passes no comparison.
//! Parents are those of the journey's tree.

use std::collections::BTreeSet;

use needle_model::ValueKind;

use super::attribute::{AttributeScope, SpanAttribute};
use super::parser::{COMPARISONS, KINDS, STATUSES};
use super::tree::{Constant, Field, Spans, Test};
use crate::error::{LanguageError, within_limit};
use crate::foreign::{
    KnownKeys, MatchOperator, Matcher, Place, Translated, all_of, any_of, duration_text, name_text,
    negated, single_quoted, unsupported,
};

const IDS: [&str; 3] = ["trace:id", "span:id", "span:parentID"];

/// Terms that must all hold. Each says whether it tests only the stored record.
pub(super) type Terms = Vec<(String, bool)>;

pub(super) fn joined(terms: &Terms) -> String {
    all_of(terms.iter().map(|(term, _)| term.clone()).collect())
}

fn is_stored(terms: &Terms) -> bool {
    terms.iter().all(|(_, is_stored)| *is_stored)
}

pub(super) fn either(sides: &[Terms]) -> Terms {
    vec![(any_of(sides.iter().map(joined).collect()), sides.iter().all(is_stored))]
}

/// The condition of a relation on other spans.
fn of_spans(terms: &Terms) -> String {
    format!("kind:span {}", joined(terms)).trim_end_matches(" *").to_owned()
}

/// A condition on one event or link.
struct PartTerm {
    term: String,
    /// One that passes has some of these keys.
    keys: BTreeSet<String>,
}

impl PartTerm {
    fn joined(all: &[PartTerm], join: fn(Vec<String>) -> String) -> PartTerm {
        let term = join(all.iter().map(|it| it.term.clone()).collect());
        PartTerm { term, keys: all.iter().flat_map(|it| it.keys.clone()).collect() }
    }

    /// The term for a span with an `event` or `link` that passes.
    fn in_some(&self, part: &str) -> String {
        any_of(self.keys.iter().map(|key| format!("{part}({}, {key}):*", self.term)).collect())
    }
}

#[derive(Clone, Copy)]
pub(super) struct Conditions<'k>(pub(super) &'k KnownKeys);

impl Conditions<'_> {
    /// The terms for the selected ones of the spans that pass `within`.
    pub(super) fn spans(self, spans: &Spans, within: &Terms) -> Translated<Terms> {
        let terms = match spans {
            Spans::Filter(field) => [within.clone(), self.holds(field, None)?].concat(),
            Spans::Then(first, second) => self.spans(second, &self.spans(first, within)?)?,
            Spans::Having(field) => [within.clone(), self.holds(field, Some(within))?].concat(),
            Spans::Operation(_, "&&", _) => {
                let (mut sides, mut rest) = (Vec::new(), spans);
                while let Spans::Operation(left, "&&", right) = rest {
                    sides.insert(0, self.spans(right, within)?);
                    rest = left;
                }
                sides.insert(0, self.spans(rest, within)?);
                let all = sides.iter().map(|side| (format!("trace({})", of_spans(side)), false));
                either(&sides).into_iter().chain(all).collect()
            }
            Spans::Operation(left, operator, right) => {
                operation(self.spans(left, within)?, operator, self.spans(right, within)?)
            }
        };
        within_limit(&joined(&terms))?;
        Ok(terms)
    }

    /// `set` selects the spans that aggregates are computed of.
    pub(super) fn holds(self, field: &Field, set: Option<&Terms>) -> Translated<Terms> {
        Ok(match field {
            Field::Constant(Constant::Bool(truth)) => {
                vec![(if *truth { "*" } else { "-*" }.into(), true)]
            }
            Field::Attribute(attribute) if attribute.scope != AttributeScope::Intrinsic => {
                self.compared(attribute, "=", &Constant::Bool(true), 0)?
            }
            Field::Not(inner) => {
                let inner = self.holds(inner, set)?;
                vec![(negated(&joined(&inner)), is_stored(&inner))]
            }
            Field::Binary(_, "&&", ..) => {
                let all = field.conjuncts();
                let terms =
                    all.iter().map(|it| self.holds(it, set)).chain([Ok(self.in_one_part(&all))]);
                terms.collect::<Translated<Vec<_>>>()?.concat()
            }
            Field::Binary(left, "||", right, _) => {
                either(&[self.holds(left, set)?, self.holds(right, set)?])
            }
            Field::Binary(left, operator, right, at) if COMPARISONS.contains(operator) => {
                match (&**left, &**right, flipped(operator)) {
                    (Field::Attribute(attribute), Field::Constant(constant), _) => {
                        self.compared(attribute, operator, constant, *at)?
                    }
                    (Field::Constant(constant), Field::Attribute(attribute), Some(flipped)) => {
                        self.compared(attribute, flipped, constant, *at)?
                    }
                    (.., None) => {
                        return Err(unsupported(*at, "a pattern that is no constant", ""));
                    }
                    _ => self.computed([left, right], operator, set, *at)?,
                }
            }
            _ => {
                return Err(LanguageError::new(
                    0,
                    "a filter needs a condition, as in { span.k = 1 }",
                ));
            }
        })
    }

    fn computed(
        self,
        sides: [&Field; 2],
        operator: &str,
        set: Option<&Terms>,
        at: usize,
    ) -> Translated<Terms> {
        let [left, right] = [self.value(sides[0], set, at)?, self.value(sides[1], set, at)?];
        let mut terms = vec![(format!("coalesce({left}){operator}coalesce({right})"), false)];
        let is_plain = |it: &&Field| matches!(it, Field::Attribute(it) if !it.is_duration());
        if sides.iter().all(is_plain) {
            terms.push((format!("type({left})=type({right})"), false));
        }
        Ok(terms)
    }

    fn value(self, field: &Field, set: Option<&Terms>, at: usize) -> Translated<String> {
        Ok(match field {
            Field::Constant(Constant::Text(text)) => single_quoted(text),
            Field::Constant(Constant::Word(word)) => single_quoted(word),
            Field::Constant(Constant::Number(number)) => number.clone(),
            Field::Constant(Constant::Duration(nanos)) => nanos.to_string(),
            Field::Constant(Constant::Bool(truth)) => truth.to_string(),
            Field::Constant(Constant::Nil) => "null".to_owned(),
            // Durations compute as nanoseconds.
            Field::Attribute(it) if it.is_duration() => {
                format!("({} / 1ns)", self.value_of(it, at)?)
            }
            Field::Attribute(it) if it.part(self.0).is_some() => {
                let what = "a computation with a value of an event or link";
                return Err(unsupported(at, what, "compare the value with a constant"));
            }
            Field::Attribute(attribute) => self.value_of(attribute, at)?,
            Field::Aggregate(name, of, groups) => {
                let of = of.as_ref().map(|of| self.number(of, None, at)).transpose()?;
                let set = of_spans(set.unwrap_or(&Terms::new()));
                let call = format!("{set} | {name}({})", of.unwrap_or_default());
                match groups.as_slice() {
                    [] => format!("trace({call})"),
                    _ => format!("trace_group({}, {call})", self.group_key(groups, at)?),
                }
            }
            Field::Binary(left, operator @ ("+" | "-" | "*" | "/" | "%" | "^"), right, _) => {
                let (left, right) = (self.number(left, set, at)?, self.number(right, set, at)?);
                if *operator == "^" {
                    format!("pow({left}, {right})")
                } else {
                    format!("({left} {operator} {right})")
                }
            }
            condition => format!("if({}, true, false)", joined(&self.holds(condition, set)?)),
        })
    }

    /// One value that differs between the groups of some attributes.
    fn group_key(self, groups: &[SpanAttribute], at: usize) -> Translated<String> {
        let mut labels = Vec::new();
        for (place, attribute) in groups.iter().enumerate() {
            let value = self.value_of(attribute, at)?;
            if attribute.scope == AttributeScope::Intrinsic && value.contains('|') {
                let what = format!("an aggregate after `by({})`", attribute.name());
                return Err(unsupported(at, &what, ""));
            }
            labels.push(format!("'by{place}', {value}"));
        }
        Ok(format!("labels({})", labels.join(", ")))
    }

    fn number(self, field: &Field, set: Option<&Terms>, at: usize) -> Translated<String> {
        match field {
            Field::Attribute(it) if !it.is_duration() && it.part(self.0).is_none() => {
                self.number_of(it, &[], at)
            }
            other => self.value(other, set, at),
        }
    }

    /// The value of an attribute if it is a number. needle would also compute with the text `5`.
    pub(super) fn number_of(
        self,
        attribute: &SpanAttribute,
        tests: &[Test],
        at: usize,
    ) -> Translated<String> {
        let value = self.selected(attribute, tests).unwrap_or(self.value_of(attribute, at)?);
        let has_texts = attribute.kinds(self.0).is_none_or(|it| it.contains(&ValueKind::String));
        Ok(if has_texts { format!("if(type({value}):number, {value}, null)") } else { value })
    }

    /// The form of a condition for one `event` or `link`; none if it also tests something else.
    fn of_part(self, part: &str, field: &Field) -> Option<PartTerm> {
        let Field::Binary(left, operator @ ("&&" | "||"), right, _) = field else {
            return self.test_of_part(part, &field.as_test()?);
        };
        let sides = [self.of_part(part, left)?, self.of_part(part, right)?];
        Some(PartTerm::joined(&sides, if *operator == "&&" { all_of } else { any_of }))
    }

    fn test_of_part(self, part: &str, (attribute, operator, constant): &Test) -> Option<PartTerm> {
        let (_, key) =
            attribute.part(self.0).filter(|it| it.0 == part && *constant != Constant::Nil)?;
        let term = test(&attribute.value(self.0)?, operator, constant, 0).ok()?;
        Some(PartTerm { term, keys: [key].into() })
    }

    /// The terms for one event, and for one link, that passes all of several conditions.
    fn in_one_part(self, conditions: &[&Field]) -> Terms {
        let of_part = |part| {
            let all = Vec::from_iter(conditions.iter().filter_map(|it| self.of_part(part, it)));
            (all.len() > 1).then(|| (PartTerm::joined(&all, all_of).in_some(part), false))
        };
        ["event", "link"].into_iter().filter_map(of_part).collect()
    }

    /// The value of an attribute in the event or link that passes all tests, or else one of them.
    pub(super) fn selected(self, attribute: &SpanAttribute, tests: &[Test]) -> Option<String> {
        let (part, key) = attribute.part(self.0)?;
        let terms = Vec::from_iter(tests.iter().filter_map(|it| self.test_of_part(part, it)));
        let first = attribute.value(self.0).filter(|_| !terms.is_empty())?;
        let choices = [any_of, all_of].map(|join| PartTerm::joined(&terms, join));
        Some(choices.iter().take(terms.len()).fold(first, |other, it| {
            format!("if({}, {part}({}, {key}), {other})", it.in_some(part), it.term)
        }))
    }

    pub(super) fn value_of(self, attribute: &SpanAttribute, position: usize) -> Translated<String> {
        let what = format!("`{}` at this place", attribute.name());
        attribute.value(self.0).ok_or_else(|| unsupported(position, &what, ""))
    }

    pub(super) fn compared(
        self,
        attribute: &SpanAttribute,
        operator: &'static str,
        constant: &Constant,
        at: usize,
    ) -> Translated<Terms> {
        if let Some(term) = of_tree(attribute, operator, constant) {
            return Ok(vec![(term.to_owned(), true)]);
        }
        let value = self.value_of(attribute, at)?;
        // One event or link that differs is enough.
        if let Some((part, _)) = attribute.part(self.0).filter(|_| operator.starts_with('!'))
            && let Some(differs) =
                self.test_of_part(part, &(attribute.clone(), operator, constant.clone()))
        {
            return Ok(vec![(format!("{value}:*"), true), (differs.in_some(part), false)]);
        }
        let places = attribute.places(self.0);
        if places.is_empty() {
            return intrinsic(attribute, &value, operator, constant, at);
        }
        let (mut sides, mut earlier) = (Vec::new(), Terms::new());
        for place in places {
            let field = name_text(&place.field(&attribute.key));
            if *constant != Constant::Nil {
                let mut terms =
                    [earlier.clone(), vec![(test(&field, operator, constant, at)?, true)]].concat();
                terms.extend(self.of_type(&field, (&attribute.key, place), constant));
                sides.push(terms);
            }
            earlier.push((format!("-{field}:*"), true));
        }
        Ok(match (sides.len(), operator) {
            (0, "=") => earlier,
            (0, "!=") => vec![(negated(&joined(&earlier)), true)],
            (0, _) => return Err(LanguageError::new(at, "nil can only be compared by = and !=")),
            (1, _) => sides.remove(0),
            _ => either(&sides),
        })
    }

    /// The term for values of the type of a constant, unless all are of that type.
    fn of_type(
        self,
        field: &str,
        (key, place): (&str, Place),
        constant: &Constant,
    ) -> Option<(String, bool)> {
        let (name, kinds): (_, &[ValueKind]) = match constant {
            Constant::Text(_) => ("text", &[ValueKind::String]),
            Constant::Bool(_) => ("bool", &[ValueKind::Bool]),
            _ => ("number", &[ValueKind::Int, ValueKind::Double]),
        };
        let fits = |kind: &ValueKind| kinds.contains(kind) || *kind == ValueKind::Array;
        match self.0.kinds(key, place) {
            Some(known) if known.iter().all(fits) => None,
            Some(known) if !known.iter().any(fits) => Some(("-*".to_owned(), true)),
            _ => Some((format!("type({field}):({name} OR list)"), false)),
        }
    }
}

fn operation(left: Terms, operator: &str, right: Terms) -> Terms {
    let related =
        |relation: &str, other: &Terms| (format!("{relation}({})", of_spans(other)), false);
    let (up, down) = match operator.trim_start_matches(['!', '&']) {
        "||" => return either(&[left, right]),
        ">" => ("parent", "child"),
        ">>" => ("ancestor", "descendant"),
        "<" => ("child", "parent"),
        "<<" => ("descendant", "ancestor"),
        _ => ("sibling", "sibling"),
    };
    let (term, _) = related(up, &left);
    let term = if operator.starts_with('!') { negated(&term) } else { term };
    let found = [right.clone(), vec![(term, false)]].concat();
    match operator.starts_with('&') {
        true => either(&[found, [left, vec![related(down, &right)]].concat()]),
        false => found,
    }
}

/// The operator for the sides in the other order; none for a pattern.
fn flipped(operator: &str) -> Option<&'static str> {
    let pairs = [("=", "="), ("!=", "!="), (">", "<"), ("<", ">"), (">=", "<="), ("<=", ">=")];
    pairs.into_iter().find(|(own, _)| *own == operator).map(|(_, other)| other)
}

/// The tests of `nestedSetParent` that tell whether a span is a root, whose parent is -1.
fn of_tree(attribute: &SpanAttribute, operator: &str, constant: &Constant) -> Option<&'static str> {
    let Constant::Number(number) = constant else { return None };
    match (attribute.is("nestedSetParent").then_some(operator)?, number.as_str()) {
        ("<", "0") | ("=" | "<=", "-1") => Some("is:root"),
        (">=" | ">", "0") | ("!=" | ">", "-1") => Some("-is:root"),
        _ => None,
    }
}

/// The term for a value that is present and passes a comparison.
fn test(subject: &str, operator: &str, constant: &Constant, position: usize) -> Translated<String> {
    let is_equality = ["=", "!="].contains(&operator);
    let sign = if operator == "=" { ":" } else { operator };
    Ok(match constant {
        Constant::Text(value) if MatchOperator::SIGNS.contains(&operator) => {
            let (operator, value) = (MatchOperator::of(operator), value.clone());
            let term =
                Matcher { name: String::new(), operator, value, position }.on_present(subject);
            if operator.is_negated { format!("({subject}:* {})", negated(&term)) } else { term }
        }
        Constant::Text(_) => return Err(unsupported(position, "the order of texts", "")),
        Constant::Number(number) if !operator.ends_with('~') => format!("{subject}{sign}{number}"),
        Constant::Duration(nanos) if !operator.ends_with('~') => format!("{subject}{sign}{nanos}"),
        Constant::Bool(truth) if is_equality => format!("{subject}{sign}{truth}"),
        Constant::Nil if is_equality => {
            format!("{}{subject}:*", if operator == "=" { "-" } else { "" })
        }
        _ => {
            return Err(LanguageError::new(
                position,
                format!("`{operator}` does not fit this value"),
            ));
        }
    })
}

/// The terms for an id, which may be written without its leading zeros.
fn of_id(value: &str, operator: &str, id: &str, at: usize) -> Translated<Terms> {
    let width = if value == "trace_id" { 32 } else { 16 };
    let id = format!("{:0>width$}", id.to_ascii_lowercase());
    let is_valid = id.len() == width && u128::from_str_radix(&id, 16).is_ok_and(|it| it > 0);
    let (indexed, id) = (is_valid.then(|| id.clone()), Constant::Text(id));
    let mut terms = vec![(test(&format!("concat({value})"), operator, &id, at)?, false)];
    if operator == "=" && !value.contains('(') {
        // This term uses the index.
        terms.extend(indexed.map(|id| (format!("{value}:{id}"), true)));
    }
    Ok(terms)
}

/// The terms for a value that has one type.
fn intrinsic(
    attribute: &SpanAttribute,
    value: &str,
    operator: &str,
    constant: &Constant,
    at: usize,
) -> Translated<Terms> {
    let (is_stored, sign) = (!value.contains('('), if operator == "=" { ":" } else { operator });
    let is_equality = ["=", "!="].contains(&operator);
    let is_word = attribute.is("status") || attribute.is("kind");
    let is_number = attribute.is_duration() || attribute.is("span:childCount");
    let term = match constant {
        Constant::Word(word)
            if is_equality && is_word && STATUSES.contains(word) == attribute.is("status") =>
        {
            assert!(STATUSES.contains(word) || KINDS.contains(word), "the parser knows no others");
            format!("{value}{sign}{word}")
        }
        Constant::Duration(nanos) if attribute.is_duration() && !operator.ends_with('~') => {
            format!("{value}{sign}{}", duration_text(*nanos))
        }
        Constant::Number(number) if attribute.is_duration() && !operator.ends_with('~') => {
            format!("{value}{sign}{number}ns")
        }
        Constant::Text(id) if is_equality && IDS.iter().any(|name| attribute.is(name)) => {
            return of_id(value, operator, id, at);
        }
        Constant::Text(text)
            if !is_word && !is_number && MatchOperator::SIGNS.contains(&operator) =>
        {
            let subject = if value.ends_with("_id") && is_stored && !value.starts_with("link") {
                format!("concat({value})")
            } else {
                value.to_owned()
            };
            let matcher = Matcher {
                name: String::new(),
                operator: MatchOperator::of(operator),
                value: text.clone(),
                position: at,
            };
            let term =
                match attribute.key.starts_with("event:") || attribute.key.starts_with("link:") {
                    true => test(&subject, operator, constant, at)?,
                    false => matcher.on_first_of(std::slice::from_ref(&subject))?,
                };
            return Ok(vec![(term, !subject.contains('('))]);
        }
        Constant::Nil => test(value, operator, constant, at)?,
        Constant::Number(_) if is_number => test(value, operator, constant, at)?,
        _ => {
            return Err(LanguageError::new(
                at,
                format!("`{}` cannot be compared with this value", attribute.name()),
            ));
        }
    };
    Ok(vec![(term, is_stored)])
}

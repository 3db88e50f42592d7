//! Turns `name:value` into a predicate that tests every place which the name refers to.

use needle_model::failure::{IS_FAILURE, error_predicate};
use needle_model::origin::is_fallback;
use needle_model::predicate::{
    Comparison, Field, FieldTest, IdKind, Literal, Predicate, TextTest, Wildcard, pasted_ids,
};
use needle_model::{CanonicalId, ORIGINAL_KEY, Signal, SpanId};

use super::error::{LanguageError, nearest, shown, suggestion};
use super::fields::{self, KINDS, LINE, STATUSES, Target};
use super::letter_variants::in_both_spellings;
use super::token::{Operator, SearchText};
use super::values::{Operand, attribute_as_written, compile, field_predicate, lowercase_words};

/// The predicate for `name:value`: a test of the field with that name, of the attribute with the
/// same name, and of the field to which ingest moved the value of a JSON log.
pub(super) fn meaning(name: &str, operand: &Operand) -> Result<Predicate, LanguageError> {
    if let (LINE, Operator::Equal, SearchText::Regex { pattern, ignore_case }) =
        (name, operand.operator, &operand.text)
    {
        return compile(pattern, *ignore_case, operand.position).map(in_line);
    }
    let target = fields::target(name);
    // `Level>500` and `ID>7` compare the key as it is written, whatever the lower case allows.
    // `Status` is the first of the keys of status codes anyway.
    let compares_key = target != Target::Status && orders_number(operand);
    if let Some(key) = fields::capitalised_key(name).filter(|_| compares_key) {
        let mut places = vec![field_predicate(&key, operand)?];
        places.extend(meaning(&name.to_ascii_lowercase(), operand).ok());
        return Ok(joined(places, Predicate::Or).expect("the key is a place"));
    }
    let as_written = attribute_as_written(name, operand);
    let field = match &target {
        // A time in the notation of a logger is found by its text alone.
        Target::Fields(fields) if as_written.is_some() && fields == &[Field::Time] => {
            on_fields(fields, operand).ok()
        }
        Target::Fields(fields) if fields::is_message(name) => {
            Some(on_message(on_fields(fields, operand)?))
        }
        Target::Fields(fields) => match on_fields(fields, operand) {
            // `Duration:100` has no unit, so it can only mean the key.
            Err(_) if is_typed(fields) && fields::capitalised_key(name).is_some() => {
                return field_predicate(&Field::Attribute(vec![name.to_owned()]), operand);
            }
            predicate => Some(predicate?),
        },
        Target::Id(kind) => id(*kind, name, operand)?,
        Target::Kind => kind(operand)?,
        Target::Status => status(name, operand)?,
        Target::Is if fields::capitalised_key(name).is_some() => is(operand).ok(),
        Target::Has => Some(has(operand)?),
        Target::Is => Some(is(operand)?),
    };
    let attribute =
        fields::own_attribute(name).filter(|_| may_be_attribute(&target, name, operand));
    let attribute = attribute.or(as_written);
    let json_log_field = fields::json_log_field(name);
    if attribute.is_none() && json_log_field.is_none() {
        return Ok(field.unwrap_or(Predicate::Or(Vec::new())));
    }
    if operand.operator == Operator::NotEqual {
        let wanted =
            Predicate::Not(Box::new(meaning(name, &operand.with_operator(Operator::Equal))?));
        let is_whole = operand.is_any() || !matches!(target, Target::Fields(_) | Target::Status);
        let present = || meaning(name, &operand.any());
        return Ok(if is_whole { wanted } else { Predicate::And(vec![present()?, wanted]) });
    }
    let mut places: Vec<Predicate> = field.into_iter().collect();
    let is_text = matches!(&target, Target::Fields(fields) if fields == &[Field::Body]);
    places.extend(attribute.map(|field| on_attribute(field, operand, is_text)).transpose()?);
    if target == Target::Status {
        let code = field_predicate(&Field::Anywhere(fields::status_code_keys("status")), operand)?;
        places.push(Predicate::And(vec![Predicate::Signal(Signal::Logs), code]));
    }
    // Ingest keeps a value as an attribute if it is not a valid time. So an invalid time in the
    // query is no error here.
    places.extend(json_log_field.and_then(|field| in_json_log(name, &field, operand).ok()));
    Ok(joined(places, Predicate::Or).expect("a name has at least one meaning"))
}

/// Whether a condition has `<`, `<=`, `>` or `>=`, and a number without a unit.
fn orders_number(operand: &Operand) -> bool {
    !matches!(operand.operator, Operator::Equal | Operator::NotEqual)
        && operand.as_written().parse::<f64>().is_ok_and(f64::is_finite)
}

fn is_typed(fields: &[Field]) -> bool {
    matches!(fields, [Field::Time | Field::Duration])
}

/// A regular expression on the line of a record. The first test uses the index, and also finds a
/// match that only the message has.
fn in_line(regex: regex::Regex) -> Predicate {
    let matches = |field: &Field| Predicate::Field {
        field: field.clone(),
        test: FieldTest::Regex(regex.clone()),
    };
    let lacks =
        |field| Predicate::Not(Box::new(Predicate::Field { field, test: FieldTest::Exists }));
    let original = Field::Attribute(vec![ORIGINAL_KEY.to_owned()]);
    let in_body = vec![matches(&Field::Body), lacks(Field::Body), matches(&Field::EventMessage)];
    let in_body = Predicate::Or(in_body);
    let in_body = Predicate::And(vec![lacks(original.clone()), in_body]);
    let in_others = Predicate::Or(vec![matches(&original), in_body]);
    let in_others = Predicate::And(vec![lacks(Field::AppLine), in_others]);
    let in_line = Predicate::Or(vec![matches(&Field::AppLine), in_others]);
    Predicate::And(vec![Predicate::Text(TextTest::Regex(regex)), in_line])
}

/// Makes the patterns and `*` in a test of the body also match the message, as its words do.
fn on_message(test: Predicate) -> Predicate {
    match test {
        Predicate::Field {
            test: test @ (FieldTest::Regex(_) | FieldTest::Wildcard(_) | FieldTest::Exists),
            ..
        } => Predicate::Field { field: Field::Message, test },
        Predicate::Not(inner) => Predicate::Not(Box::new(on_message(*inner))),
        Predicate::And(all) => Predicate::And(all.into_iter().map(on_message).collect()),
        other => other,
    }
}

/// A test of an attribute. For the message of a log, it searches for words.
fn on_attribute(
    field: Field,
    operand: &Operand,
    is_text: bool,
) -> Result<Predicate, LanguageError> {
    let words = match &operand.text {
        SearchText::Bare { stars, .. } if !stars.is_empty() => Vec::new(),
        SearchText::Regex { .. } => Vec::new(),
        SearchText::Quoted(text) | SearchText::Bare { text, .. } => lowercase_words(text),
    };
    if !is_text || words.is_empty() {
        return field_predicate(&field, operand);
    }
    let test = FieldTest::Text(TextTest::Phrase(words));
    Ok(in_both_spellings(Predicate::Field { field, test }))
}

/// Whether `name:value` also tests the attribute with the same name. It does not if the attribute
/// would be ordered differently, or if the value is a whole trace id: an attribute can be in any
/// shard, while the id index names the shards with the id.
fn may_be_attribute(target: &Target, name: &str, operand: &Operand) -> bool {
    let is_ordered = !matches!(operand.operator, Operator::Equal | Operator::NotEqual);
    match target {
        Target::Fields(fields) => {
            !is_ordered || !matches!(fields[0], Field::Time | Field::Severity | Field::Service)
        }
        Target::Id(_) => name.eq_ignore_ascii_case("id") || !is_whole_id(operand.as_written()),
        Target::Kind => !["log", "logs", "span", "spans"].contains(&operand.as_written()),
        Target::Status => !operand.as_written().starts_with(|c: char| c.is_ascii_digit()),
        Target::Has | Target::Is => true,
    }
}

fn is_whole_id(text: &str) -> bool {
    let test = pasted_ids::test_of(IdKind::Trace, text);
    let is_wide = test.is_some_and(|test| matches!(test.ids.first(), Some(CanonicalId::Wide(_))));
    is_wide || SpanId::from_hex(text).is_some()
}

/// A test of a field of logs that were sent as JSON. These have no resource.
fn in_json_log(name: &str, field: &Field, operand: &Operand) -> Result<Predicate, LanguageError> {
    let is_json = Predicate::Not(Box::new(Predicate::HasResource));
    let mut all = vec![Predicate::Signal(Signal::Logs), field_predicate(field, operand)?];
    // The lines of a pod's file have a resource, too. One exact time finds no other records.
    let is_moment =
        *field == Field::Time && operand.operator == Operator::Equal && !operand.is_any();
    if !is_moment {
        all.insert(1, is_json);
    }
    // Nearly every log has a message, and few contain it as `event`. So this compares the whole
    // message instead of its words.
    if name == "event" && !operand.is_any() && !matches!(operand.text, SearchText::Regex { .. }) {
        let test = FieldTest::Wildcard(Wildcard::new(operand.as_written()));
        all.push(Predicate::Field { field: field.clone(), test });
    }
    Ok(Predicate::And(all))
}

/// One of the fields has to pass. A fallback counts only if the fields before it are absent.
fn on_fields(fields: &[Field], operand: &Operand) -> Result<Predicate, LanguageError> {
    let lacks = |field: &Field| {
        Predicate::Not(Box::new(Predicate::Field { field: field.clone(), test: FieldTest::Exists }))
    };
    let test = |operand: &Operand| {
        let tests = fields.iter().enumerate().map(|(at, field)| {
            let test = field_predicate(field, operand)?;
            if at == 0 || operand.is_any() || !is_fallback(field) {
                return Ok(test);
            }
            Ok(Predicate::And(
                std::iter::once(test).chain(fields[..at].iter().map(lacks)).collect(),
            ))
        });
        let tests = tests.collect::<Result<Vec<_>, LanguageError>>()?;
        Ok(joined(tests, Predicate::Or).expect("a target has at least one field"))
    };
    if operand.operator != Operator::NotEqual || fields.len() < 2 {
        return test(operand);
    }
    let wanted = Predicate::Not(Box::new(test(&operand.with_operator(Operator::Equal))?));
    Ok(if operand.is_any() { wanted } else { Predicate::And(vec![test(&operand.any())?, wanted]) })
}

fn equal_or_not(
    operand: &Operand,
    of: &str,
    predicate: Predicate,
) -> Result<Predicate, LanguageError> {
    Ok(if operand.equality(of)? { predicate } else { Predicate::Not(Box::new(predicate)) })
}

/// The predicate for an id, or `None` if the value cannot be an id but the value of an attribute
/// with the same name: `request:"GET /cart"`.
fn id(kind: IdKind, name: &str, operand: &Operand) -> Result<Option<Predicate>, LanguageError> {
    let text = operand.as_written();
    let may_be_other = fields::may_be_no_id(name);
    if operand.is_any() {
        return equal_or_not(operand, "an id", Predicate::HasId(kind)).map(Some);
    }
    if matches!(&operand.text, SearchText::Regex { .. })
        || matches!(&operand.text, SearchText::Bare { stars, .. } if !stars.is_empty())
    {
        if may_be_other {
            return Ok(None);
        }
        return Err(LanguageError::new(
            operand.position,
            format!("{name} needs a whole id, not a pattern"),
        ));
    }
    let Some(test) = pasted_ids::test_of(kind, text) else {
        if may_be_other && kind == IdKind::Span {
            return Ok(None);
        }
        let expected = if kind == IdKind::Span {
            "a span id is 16 hex digits, not all 0"
        } else {
            "it is a placeholder or too long"
        };
        return Err(LanguageError::new(
            operand.position,
            format!("`{}` is not an id: {expected}", shown(text)),
        ));
    };
    equal_or_not(operand, "an id", Predicate::Id(test)).map(Some)
}

/// The predicate for `kind:`, or `None` if the value can only be that of an attribute `kind`.
fn kind(operand: &Operand) -> Result<Option<Predicate>, LanguageError> {
    let text = operand.as_written().to_ascii_lowercase();
    let predicate = match text.as_str() {
        "log" | "logs" => Predicate::Signal(Signal::Logs),
        "span" | "spans" => Predicate::Signal(Signal::Spans),
        _ if operand.is_any() => Predicate::All,
        _ if KINDS[2..].contains(&text.strip_prefix("span_kind_").unwrap_or(&text))
            || text == "unspecified" =>
        {
            return field_predicate(&Field::SpanKind, operand).map(Some);
        }
        _ if nearest(&text, &KINDS).is_none() => return Ok(None),
        _ => {
            let message = format!(
                "`{}` is not a kind{}",
                shown(operand.as_written()),
                suggestion(&text, &KINDS)
            );
            return Err(LanguageError::new(operand.position, message));
        }
    };
    equal_or_not(operand, "a kind", predicate).map(Some)
}

/// The predicate for `status:`: `status:error` is the status of a span, `status>=500` an HTTP
/// status code. `None` if the value is neither.
fn status(name: &str, operand: &Operand) -> Result<Option<Predicate>, LanguageError> {
    let text = operand.as_written();
    let is_code = text.starts_with(|c: char| c.is_ascii_digit())
        && !matches!(operand.text, SearchText::Regex { .. });
    let lower = text.to_ascii_lowercase();
    let is_status = STATUSES.contains(&lower.as_str()) || nearest(&lower, &STATUSES).is_some();
    let is_pattern = matches!(&operand.text, SearchText::Regex { .. }) || text.contains('*');
    if is_code {
        return status_code(name, operand).map(Some);
    }
    (is_status || is_pattern).then(|| field_predicate(&Field::Status, operand)).transpose()
}

/// The predicate for a status code. A word in the key `status` does not hide another key, but a
/// number does. So both bounds of a range test the same value.
fn status_code(name: &str, operand: &Operand) -> Result<Predicate, LanguageError> {
    let first = field_predicate(&Field::Anywhere(fields::status_code_keys(name)), operand)?;
    let [word, code] = fields::code_beside_status();
    let lacks_number = Predicate::Not(Box::new(Predicate::comparable(&word, &Literal::of("0"))));
    let has_key = Predicate::Field { field: word, test: FieldTest::Exists };
    let beside =
        |operand| Ok(Predicate::And(vec![has_key, field_predicate(&code, operand)?, lacks_number]));
    if operand.operator == Operator::NotEqual {
        let is_equal = beside(&operand.with_operator(Operator::Equal))?;
        return Ok(Predicate::And(vec![first, Predicate::Not(Box::new(is_equal))]));
    }
    Ok(Predicate::Or(vec![first, beside(operand)?]))
}

fn has(operand: &Operand) -> Result<Predicate, LanguageError> {
    let text = operand.as_written();
    let predicate = match text {
        "exception" => Predicate::HasException,
        "error" => error_predicate(),
        // `has:user.id` is `user.id:*`.
        key => match fields::target(key) {
            Target::Has | Target::Is => {
                let message =
                    format!("has:{} is not supported: use the name of a field", shown(key));
                return Err(LanguageError::new(operand.position, message));
            }
            _ => meaning(key, &operand.any())?,
        },
    };
    equal_or_not(operand, "has", predicate)
}

fn is(operand: &Operand) -> Result<Predicate, LanguageError> {
    let text = operand.as_written();
    let predicate = match text {
        "root" => Predicate::IsRoot,
        "request" => Predicate::IsRequest { failed: false },
        "failed" => Predicate::IsRequest { failed: true },
        "failure" => IS_FAILURE.clone(),
        "background" => background_calls(),
        "error" => error_predicate(),
        "log" => Predicate::Signal(Signal::Logs),
        "span" => Predicate::Signal(Signal::Spans),
        _ => {
            let message = format!(
                "is:{} is not known{}",
                shown(text),
                suggestion(
                    text,
                    &["root", "request", "failed", "failure", "background", "error", "log", "span"]
                )
            );
            return Err(LanguageError::new(operand.position, message));
        }
    };
    equal_or_not(operand, "is", predicate)
}

/// The calls that belong to no request of their service, so their spans have no parent: polls, and
/// the connections that a process opens by itself.
pub fn background_calls() -> Predicate {
    /// The spans of OpenTelemetry's instrumentations for the modules `dns` and `net` of Node.js.
    const CONNECTING: [&str; 4] = ["dns.lookup", "tcp.connect", "tls.connect", "ipc.connect"];
    let calls = ["client", "producer"]
        .map(|kind| Predicate::compare(Field::SpanKind, Comparison::Equal, kind));
    let connects = CONNECTING.map(|name| Predicate::compare(Field::Name, Comparison::Equal, name));
    Predicate::And(vec![
        Predicate::IsRoot,
        Predicate::Or(calls.into_iter().chain(connects).collect()),
    ])
}

/// Joins several predicates. A single one is returned as it is.
pub(super) fn joined(
    mut predicates: Vec<Predicate>,
    join: fn(Vec<Predicate>) -> Predicate,
) -> Option<Predicate> {
    if predicates.len() < 2 { predicates.pop() } else { Some(join(predicates)) }
}

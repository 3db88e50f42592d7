//! Parses tokens by recursive descent: a query is an OR of ANDs of terms.

use needle_storage::model::{CanonicalId, Signal, SpanId};
use needle_storage::predicate::{
    Comparison, Field, FieldTest, IdKind, Literal, Predicate, TextTest, Wildcard,
};

use super::error::{LanguageError, nearest, shown, suggestion};
use super::fields::{self, KINDS, STATUSES, Target};
use super::lexer::{Lexer, LexerState};
use super::token::{Operator, SearchText, Token};
use super::values::{
    Operand, attribute_as_written, bare_predicate, compile, field_predicate, lowercase_words,
    quoted_predicate,
};
use crate::limits::{QUERY_DEPTH_MAX, QUERY_PATTERNS_MAX, QUERY_TERMS_MAX};

pub(super) struct Parser<'a> {
    lexer: Lexer<'a>,
    peeked: Option<(Token, usize)>,
    depth: usize,
    terms: usize,
    patterns: usize,
}

/// The field of a list of values: `field:( ... )`.
struct ValueList<'a> {
    name: &'a str,
    operator: Operator,
}

impl<'a> Parser<'a> {
    pub(super) fn new(query: &'a str) -> Parser<'a> {
        Parser { lexer: Lexer::new(query), peeked: None, depth: 0, terms: 0, patterns: 0 }
    }

    /// Parses the query up to the first `|`, and returns where it ends.
    pub(super) fn query(mut self) -> Result<(Predicate, usize), LanguageError> {
        let predicate = self.predicate()?;
        Ok((predicate, self.lexer.end()))
    }

    fn predicate(&mut self) -> Result<Predicate, LanguageError> {
        if self.peek(LexerState::Term)?.0 == Token::End {
            return Ok(Predicate::All);
        }
        let predicate = self.alternatives(None)?;
        match self.next(LexerState::Term)? {
            (Token::Close, position) => Err(LanguageError::new(
                position,
                "this parenthesis was not \
                opened: remove it, or quote the text",
            )),
            _ => predicate.ok_or_else(|| {
                LanguageError::new(
                    0,
                    "there is nothing to search for, as the query has no letter \
                    or digit: quote it to search for the characters",
                )
            }),
        }
    }

    /// `a OR b`. `None` if there is only punctuation.
    fn alternatives(
        &mut self,
        list: Option<&ValueList<'_>>,
    ) -> Result<Option<Predicate>, LanguageError> {
        let place = place(list);
        let mut any = Vec::new();
        loop {
            any.extend(self.conjunction(list)?);
            if self.peek(place)?.0 != Token::Or {
                break;
            }
            let (_, position) = self.next(place)?;
            if matches!(self.peek(place)?.0, Token::End | Token::Close | Token::Or | Token::And) {
                return Err(LanguageError::new(
                    position,
                    "OR needs a condition after it (write \"OR\" in quotes to search for the word)",
                ));
            }
        }
        // One flat list: storage evaluates tests of the same kind together, however many there are.
        let flat = any.into_iter().flat_map(|predicate| match predicate {
            Predicate::Or(places) if !places.is_empty() => places,
            other => vec![other],
        });
        Ok(joined(flat.collect(), Predicate::Or))
    }

    /// `a b` or `a AND b`.
    fn conjunction(
        &mut self,
        list: Option<&ValueList<'_>>,
    ) -> Result<Option<Predicate>, LanguageError> {
        let place = place(list);
        let mut all = Vec::new();
        let mut first = true;
        loop {
            match self.peek(place)? {
                (Token::Or, position) if first => {
                    let message = "OR needs a condition before it (write \"OR\" in quotes to \
                        search for the word)";
                    return Err(LanguageError::new(*position, message));
                }
                (Token::End | Token::Close | Token::Or, _) => break,
                (Token::And, position) => {
                    let position = *position;
                    self.next(place)?;
                    if first
                        || matches!(
                            self.peek(place)?.0,
                            Token::End | Token::Close | Token::Or | Token::And
                        )
                    {
                        let message = "AND needs a condition on both sides (write \"AND\" in \
                            quotes to search for the word)";
                        return Err(LanguageError::new(position, message));
                    }
                }
                _ => {}
            }
            let position = self.peek(place)?.1;
            let condition = self.negation(list)?;
            if let Some(list) = list
                && condition.as_ref().is_some_and(is_one_value)
                && all.iter().any(is_one_value)
            {
                return Err(LanguageError::new(
                    position,
                    format!(
                        "a record has one `{0}`: write {0}:(a OR b) for either",
                        shown(list.name)
                    ),
                ));
            }
            all.extend(condition);
            first = false;
        }
        Ok(joined(all, Predicate::And))
    }

    fn negation(
        &mut self,
        list: Option<&ValueList<'_>>,
    ) -> Result<Option<Predicate>, LanguageError> {
        let place = place(list);
        let mut negated = false;
        while self.peek(place)?.0 == Token::Not {
            let (_, position) = self.next(place)?;
            negated = !negated;
            if matches!(self.peek(place)?.0, Token::End | Token::Close | Token::Or | Token::And) {
                let message = "NOT needs a condition after it (write \"NOT\" in quotes to search \
                    for the word)";
                return Err(LanguageError::new(position, message));
            }
        }
        let predicate = self.condition(list)?;
        Ok(if negated { predicate.map(|inner| Predicate::Not(Box::new(inner))) } else { predicate })
    }

    fn condition(
        &mut self,
        list: Option<&ValueList<'_>>,
    ) -> Result<Option<Predicate>, LanguageError> {
        let (token, position) = self.next(place(list))?;
        match (token, list) {
            (Token::Open, _) => self.group(list, position),
            (Token::Key { name, operator }, _) => self.field(&name, operator, position).map(Some),
            (Token::Text(text), Some(listed)) => {
                self.listed_value(listed, text, position).map(Some)
            }
            (Token::Text(text), None) => {
                self.count_term(position)?;
                self.count_pattern(&text, position)?;
                match text {
                    SearchText::Quoted(text) => quoted_predicate(&text, position).map(Some),
                    SearchText::Bare { text, stars } => bare_predicate(&text, &stars, position),
                    SearchText::Regex { pattern, ignore_case } => {
                        compile(&pattern, ignore_case, position)
                            .map(|regex| Some(Predicate::Text(TextTest::Regex(regex))))
                    }
                }
            }
            _ => Err(LanguageError::new(
                position,
                "a condition is expected here: a word, a phrase or field:value",
            )),
        }
    }

    /// The content of parentheses. The opening one has already been read.
    fn group(
        &mut self,
        list: Option<&ValueList<'_>>,
        position: usize,
    ) -> Result<Option<Predicate>, LanguageError> {
        self.depth += 1;
        if self.depth > QUERY_DEPTH_MAX {
            return Err(LanguageError::new(
                position,
                format!("parentheses are nested deeper than {QUERY_DEPTH_MAX}: remove some"),
            ));
        }
        let place = place(list);
        if self.peek(place)?.0 == Token::Close {
            return Err(LanguageError::new(
                position,
                "these parentheses are empty: remove them, or quote the text",
            ));
        }
        let inner = self.alternatives(list)?;
        match self.next(place)? {
            (Token::Close, _) => {}
            _ => {
                return Err(LanguageError::new(
                    position,
                    "this parenthesis is not closed: add a ), or quote the text",
                ));
            }
        }
        self.depth -= 1;
        Ok(inner)
    }

    /// The value or the list of values after `name:`.
    fn field(
        &mut self,
        name: &str,
        operator: Operator,
        position: usize,
    ) -> Result<Predicate, LanguageError> {
        assert!(self.peeked.is_none(), "the value follows directly on the operator");
        if let Some(opens) = self.lexer.opens_list() {
            let list = ValueList { name, operator };
            let values = self.group(Some(&list), opens)?;
            return values.ok_or_else(|| no_value(name, None, position));
        }
        let Some((text, value_position)) = self.lexer.value()? else {
            return Err(no_value(name, self.lexer.next_word(), position));
        };
        self.test(name, &Operand { operator, text, position: value_position }, position)
    }

    fn listed_value(
        &mut self,
        list: &ValueList<'_>,
        text: SearchText,
        position: usize,
    ) -> Result<Predicate, LanguageError> {
        let (mut operator, mut text) = (list.operator, text);
        if let SearchText::Bare { text: bare, stars } = &mut text
            && operator == Operator::Equal
            && let Some(own) = Lexer::new(bare).value_operator()
        {
            let length = if matches!(own, Operator::Greater | Operator::Less) { 1 } else { 2 };
            bare.drain(..length);
            stars.iter_mut().for_each(|star| *star -= length);
            operator = own;
        }
        self.test(list.name, &Operand { operator, text, position }, position)
    }

    fn test(
        &mut self,
        name: &str,
        operand: &Operand,
        position: usize,
    ) -> Result<Predicate, LanguageError> {
        self.count_term(position)?;
        if matches!(&operand.text, SearchText::Bare { text, .. } if text.is_empty()) {
            return Err(no_value(name, None, position));
        }
        let operand = &operand.clone().patterned();
        self.count_pattern(&operand.text, operand.position)?;
        meaning(name, operand)
    }

    fn count_term(&mut self, position: usize) -> Result<(), LanguageError> {
        self.terms += 1;
        if self.terms > QUERY_TERMS_MAX {
            return Err(LanguageError::new(
                position,
                format!("more than {QUERY_TERMS_MAX} conditions: split the query"),
            ));
        }
        Ok(())
    }

    /// Counts values that need a regular expression. A single star at the end does not.
    fn count_pattern(&mut self, text: &SearchText, position: usize) -> Result<(), LanguageError> {
        let is_pattern = match text {
            SearchText::Quoted(_) => false,
            SearchText::Regex { .. } => true,
            SearchText::Bare { text, stars } => stars.iter().any(|star| star + 1 < text.len()),
        };
        self.patterns += usize::from(is_pattern);
        if self.patterns > QUERY_PATTERNS_MAX {
            let message = format!(
                "more than {QUERY_PATTERNS_MAX} regular expressions and wildcards: combine some as \
                 /a|b|c/, or split the query"
            );
            return Err(LanguageError::new(position, message));
        }
        Ok(())
    }

    fn peek(&mut self, place: LexerState) -> Result<&(Token, usize), LanguageError> {
        if self.peeked.is_none() {
            self.peeked = Some(self.lexer.token(place)?);
        }
        Ok(self.peeked.as_ref().expect("it was just filled"))
    }

    fn next(&mut self, place: LexerState) -> Result<(Token, usize), LanguageError> {
        match self.peeked.take() {
            Some(token) => Ok(token),
            None => self.lexer.token(place),
        }
    }
}

fn place(list: Option<&ValueList<'_>>) -> LexerState {
    if list.is_some() { LexerState::Value } else { LexerState::Term }
}

/// Joins several predicates. A single one is returned as it is.
fn joined(
    mut predicates: Vec<Predicate>,
    join: fn(Vec<Predicate>) -> Predicate,
) -> Option<Predicate> {
    if predicates.len() < 2 { predicates.pop() } else { Some(join(predicates)) }
}

fn no_value(name: &str, next: Option<&str>, position: usize) -> LanguageError {
    let (name, value) = (shown(name), shown(next.unwrap_or("value")));
    LanguageError::new(
        position,
        format!(
            "`{name}` has no value: write it directly after the operator, as in {name}:{value}, or \
             quote the text to search for it"
        ),
    )
}

/// Whether the predicate requires one value of a field that has only one value.
fn is_one_value(predicate: &Predicate) -> bool {
    use Field::{Duration, EventName, Name, Service, Severity, SpanKind, Status, Time};
    // The first alternative is the field, the second one the attribute with the same name.
    let predicate = match predicate {
        Predicate::Or(places) if !places.is_empty() => &places[0],
        other => other,
    };
    matches!(
        predicate,
        Predicate::Field {
            field: Service | Name | Severity | Status | SpanKind | EventName | Time | Duration,
            test: FieldTest::Compare(Comparison::Equal, _),
        }
    )
}

/// The predicate for `name:value`: a test of the field with that name, of the attribute with the
/// same name, and of the field to which ingest moved the value of a JSON log.
fn meaning(name: &str, operand: &Operand) -> Result<Predicate, LanguageError> {
    let target = fields::target(name);
    let as_written = attribute_as_written(name, operand);
    let field = match &target {
        // A time in the notation of a logger is found by its text alone.
        Target::Fields(fields) if as_written.is_some() && fields == &[Field::Time] => {
            on_fields(fields, operand).ok()
        }
        Target::Fields(fields) => Some(on_fields(fields, operand)?),
        Target::Id(kind) => id(*kind, name, operand)?,
        Target::Kind => kind(operand)?,
        Target::Status => status(operand)?,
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
    if matches!(&target, Target::Fields(fields) if fields == &[Field::Duration]) {
        let of_logs = fields::LOG_DURATIONS.iter().map(|keys| {
            let keys = keys.iter().map(|key| (*key).to_owned()).collect();
            field_predicate(&Field::Attribute(keys), operand)
        });
        places.extend(of_logs.collect::<Result<Vec<_>, _>>()?);
    }
    // Ingest keeps a value as an attribute if it is not a valid time. So an invalid time in the
    // query is no error here.
    places.extend(json_log_field.and_then(|field| in_json_log(name, &field, operand).ok()));
    Ok(joined(places, Predicate::Or).expect("a name has at least one meaning"))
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
    Ok(Predicate::Field { field, test: FieldTest::Text(TextTest::Phrase(words)) })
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
        Target::Has | Target::Is => false,
    }
}

fn is_whole_id(text: &str) -> bool {
    let test = crate::ids::test_of(IdKind::Trace, text);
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

/// One of the fields has to pass.
fn on_fields(fields: &[Field], operand: &Operand) -> Result<Predicate, LanguageError> {
    let test = |operand: &Operand| {
        let tests = fields.iter().map(|field| field_predicate(field, operand));
        let tests = tests.collect::<Result<Vec<_>, _>>()?;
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
    let may_be_other =
        ["id", "trace", "request", "span"].contains(&name.to_ascii_lowercase().as_str());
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
    let Some(test) = crate::ids::test_of(kind, text) else {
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
fn status(operand: &Operand) -> Result<Option<Predicate>, LanguageError> {
    let text = operand.as_written();
    let is_code = text.starts_with(|c: char| c.is_ascii_digit())
        && !matches!(operand.text, SearchText::Regex { .. });
    let lower = text.to_ascii_lowercase();
    let is_status =
        is_code || STATUSES.contains(&lower.as_str()) || nearest(&lower, &STATUSES).is_some();
    let is_pattern = matches!(&operand.text, SearchText::Regex { .. }) || text.contains('*');
    let field = if is_code { Field::Anywhere(fields::status_code_keys()) } else { Field::Status };
    (is_status || is_pattern).then(|| field_predicate(&field, operand)).transpose()
}

fn has(operand: &Operand) -> Result<Predicate, LanguageError> {
    let text = operand.as_written();
    let predicate = match text {
        "exception" => Predicate::HasException,
        "error" => any_error(),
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
        "error" => any_error(),
        "log" => Predicate::Signal(Signal::Logs),
        "span" => Predicate::Signal(Signal::Spans),
        _ => {
            let message = format!(
                "is:{} is not known{}",
                shown(text),
                suggestion(text, &["root", "error", "log", "span"])
            );
            return Err(LanguageError::new(operand.position, message));
        }
    };
    equal_or_not(operand, "is", predicate)
}

/// Failed spans, and logs of severity error or above.
fn any_error() -> Predicate {
    let severity =
        Literal { severity: Some(needle_storage::model::Severity::ERROR), ..Literal::of("error") };
    let status = Literal::of("error");
    Predicate::Or(vec![
        Predicate::Field {
            field: Field::Severity,
            test: FieldTest::Compare(Comparison::GreaterOrEqual, severity),
        },
        Predicate::Field {
            field: Field::Status,
            test: FieldTest::Compare(Comparison::Equal, status),
        },
    ])
}

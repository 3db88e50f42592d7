//! Parses tokens by recursive descent: a query is an OR of ANDs of terms.

use needle_model::predicate::{Comparison, Field, FieldTest, Predicate, TextTest};

use super::error::{LanguageError, shown};
use super::fields::EVERY_VALUE;
use super::lexer::{ConditionEnd, Lexer, LexerState};
use super::marks::Expected;
use super::meaning::meaning;
use super::progress::Progress;
use super::token::{Operator, SearchText, Token};
use super::values::{Operand, bare_predicate, compile, in_every_value, quoted_predicate};
use crate::tree::{Condition, Expression};

pub(super) struct Parser<'a> {
    lexer: Lexer<'a>,
    peeked: Option<(Token, usize)>,
    progress: &'a Progress,
    /// None before the first `|`.
    step: Option<&'a mut dyn StepContext>,
}

/// What a condition within a step has besides stored fields.
pub(super) trait StepContext {
    /// Reads `$f` or a call, if one begins at a position. Returns its value and its end.
    fn value_at(&mut self, position: usize) -> Result<Option<(Expression, usize)>, LanguageError>;
    /// The value of a name.
    fn value_of(&self, name: &str, position: usize) -> Result<Expression, LanguageError>;
    /// The comparison with a value that the query gives.
    fn test(
        &self,
        subject: Subject<'_>,
        operand: &Operand,
        position: usize,
    ) -> Result<Condition, LanguageError>;
    /// The search for words, a phrase or a regular expression.
    fn search(&self, words: Predicate, position: usize) -> Result<Condition, LanguageError>;
}

/// What stands before an operator.
#[derive(Clone, Copy)]
pub(super) enum Subject<'a> {
    Name(&'a str),
    Value(&'a Expression),
}

impl Subject<'_> {
    fn name(&self) -> &str {
        if let Subject::Name(name) = self { name } else { "value" }
    }
}

/// The field of a list of values: `field:( ... )`.
struct ValueList<'a> {
    subject: Subject<'a>,
    operator: Operator,
}

impl<'a> Parser<'a> {
    pub(super) fn new(query: &'a str, progress: &'a Progress) -> Parser<'a> {
        Parser { lexer: Lexer::new(query).marking(progress), peeked: None, progress, step: None }
    }

    /// A parser for the condition that begins at a position within a step.
    pub(super) fn in_step(
        query: &'a str,
        position: usize,
        end: ConditionEnd,
        progress: &'a Progress,
        step: &'a mut dyn StepContext,
    ) -> Parser<'a> {
        let lexer = Lexer::within_step(query, position, end).marking(progress);
        Parser { lexer, peeked: None, progress, step: Some(step) }
    }

    /// Parses the query up to the first `|`, and returns where it ends.
    pub(super) fn query(mut self) -> Result<(Predicate, usize), LanguageError> {
        let predicate = self.predicate()?;
        Ok((predicate, self.lexer.end()))
    }

    /// Parses a condition, and returns where it ends. `None` if there is only punctuation.
    pub(super) fn condition_in_step(mut self) -> Result<(Option<Condition>, usize), LanguageError> {
        let condition = self.alternatives(None)?;
        Ok((condition, self.peek(LexerState::Term)?.1))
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
            _ => predicate.and_then(Condition::into_stored).ok_or_else(|| {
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
    ) -> Result<Option<Condition>, LanguageError> {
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
        let flat = any.into_iter().flat_map(|condition| match condition {
            Condition::Stored(Predicate::Or(places)) if !places.is_empty() => {
                places.into_iter().map(Condition::Stored).collect()
            }
            other => vec![other],
        });
        Ok(joined(flat.collect(), Condition::any))
    }

    /// `a b` or `a AND b`.
    fn conjunction(
        &mut self,
        list: Option<&ValueList<'_>>,
    ) -> Result<Option<Condition>, LanguageError> {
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
                        shown(list.subject.name())
                    ),
                ));
            }
            all.extend(condition);
            first = false;
        }
        Ok(joined(all, Condition::all))
    }

    fn negation(
        &mut self,
        list: Option<&ValueList<'_>>,
    ) -> Result<Option<Condition>, LanguageError> {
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
        let condition = self.condition(list)?;
        Ok(if negated { condition.map(Condition::negated) } else { condition })
    }

    fn condition(
        &mut self,
        list: Option<&ValueList<'_>>,
    ) -> Result<Option<Condition>, LanguageError> {
        let position = self.peek(place(list))?.1;
        if list.is_none() {
            self.progress.expect(position, || Expected::Condition);
        }
        if list.is_none()
            && let Some(value) = self.value_at(position)?
        {
            return Ok(Some(match self.lexer.operator() {
                Some(operator) => self.field(Subject::Value(&value), operator, position)?,
                None => Condition::Holds(value),
            }));
        }
        match (self.next(place(list))?.0, list) {
            (Token::Open, _) => self.group(list, position),
            (Token::Key { name, operator }, _) => {
                self.field(Subject::Name(&name), operator, position).map(Some)
            }
            (Token::Text(text), Some(listed)) => {
                self.listed_value(listed, text, position).map(Some)
            }
            (Token::Text(text), None) => self.search(text, position),
            _ => Err(LanguageError::new(
                position,
                "a condition is expected here: a word, a phrase or field:value",
            )),
        }
    }

    /// A text without a field.
    fn search(
        &self,
        text: SearchText,
        position: usize,
    ) -> Result<Option<Condition>, LanguageError> {
        let words = self.words(text, position)?;
        match &self.step {
            Some(step) => words.map(|words| step.search(words, position)).transpose(),
            None => Ok(words.map(Condition::Stored)),
        }
    }

    /// The text of `*:text`, which is searched in every stored value.
    fn search_values(&self, operand: &Operand) -> Result<Condition, LanguageError> {
        let position = operand.position;
        let words = match self.words(operand.text.clone(), position)? {
            Some(words) => words,
            None => quoted_predicate(operand.as_written(), position)?,
        };
        match &self.step {
            Some(step) => step.search(in_every_value(words), position),
            None => Ok(Condition::Stored(in_every_value(words))),
        }
    }

    /// The predicate for a text; none if it has no letter or digit.
    fn words(&self, text: SearchText, position: usize) -> Result<Option<Predicate>, LanguageError> {
        self.progress.count_term(position)?;
        self.count_pattern(&text, position)?;
        self.progress.note_typed(&text);
        Ok(match text {
            SearchText::Quoted(text) => Some(quoted_predicate(&text, position)?),
            SearchText::Bare { text, .. }
                if self.step.is_some() && self.lexer.is_operator(&text, position) =>
            {
                let message = format!(
                    "`{text}` cannot stand here: a comparison begins with a field or a call, as in \
                     `a>$b`, and arithmetic needs `set x = a / b`"
                );
                return Err(LanguageError::new(position, message));
            }
            SearchText::Bare { text, stars } => bare_predicate(&text, &stars, position)?,
            SearchText::Regex { pattern, ignore_case } => {
                Some(Predicate::Text(TextTest::Regex(compile(&pattern, ignore_case, position)?)))
            }
        })
    }

    /// The content of parentheses. The opening one has already been read.
    fn group(
        &mut self,
        list: Option<&ValueList<'_>>,
        position: usize,
    ) -> Result<Option<Condition>, LanguageError> {
        self.progress.descend(position)?;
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
        self.progress.ascend(1);
        Ok(inner)
    }

    /// The value or the list of values after `name:`.
    fn field(
        &mut self,
        subject: Subject<'_>,
        operator: Operator,
        position: usize,
    ) -> Result<Condition, LanguageError> {
        assert!(self.peeked.is_none(), "the value follows directly on the operator");
        let name = subject.name();
        if let Some(other) = self.value_at(self.lexer.end())? {
            let value = match subject {
                Subject::Name(name) => {
                    self.step.as_ref().expect("only a step has values").value_of(name, position)?
                }
                Subject::Value(value) => value.clone(),
            };
            if operator == Operator::NotEqual {
                [&value, &other]
                    .iter()
                    .try_for_each(|it| self.progress.count_copy(it, position))?;
            }
            return compared(value, operator, other, position);
        }
        if let Some(opens) = self.lexer.opens_list() {
            let list = ValueList { subject, operator };
            let values = self.group(Some(&list), opens)?;
            return values.ok_or_else(|| no_value(name, None, position));
        }
        let Some((text, value_position)) = self.lexer.value()? else {
            return Err(no_value(name, self.lexer.next_word(), position));
        };
        self.test(subject, &Operand { operator, text, position: value_position }, position)
    }

    fn listed_value(
        &mut self,
        list: &ValueList<'_>,
        text: SearchText,
        position: usize,
    ) -> Result<Condition, LanguageError> {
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
        self.test(list.subject, &Operand { operator, text, position }, position)
    }

    fn test(
        &mut self,
        subject: Subject<'_>,
        operand: &Operand,
        position: usize,
    ) -> Result<Condition, LanguageError> {
        let name = subject.name();
        if name == EVERY_VALUE {
            return self.search_values(operand);
        }
        self.progress.count_term(position)?;
        if matches!(&operand.text, SearchText::Bare { text, .. } if text.is_empty()) {
            return Err(no_value(name, None, position));
        }
        let operand = &operand.clone().patterned();
        self.count_pattern(&operand.text, operand.position)?;
        self.progress.note_typed(&operand.text);
        match &self.step {
            Some(step) => step.test(subject, operand, position),
            None => meaning(name, operand).map(Condition::Stored),
        }
    }

    /// Counts values that need a regular expression. A single star at the end does not.
    fn count_pattern(&self, text: &SearchText, position: usize) -> Result<(), LanguageError> {
        let is_pattern = match text {
            SearchText::Quoted(_) => false,
            SearchText::Regex { .. } => true,
            SearchText::Bare { text, stars } => stars.iter().any(|star| star + 1 < text.len()),
        };
        if is_pattern { self.progress.count_pattern(position) } else { Ok(()) }
    }

    /// Within a step, reads `$f` or a call that begins at a position.
    fn value_at(&mut self, position: usize) -> Result<Option<Expression>, LanguageError> {
        let Some(step) = &mut self.step else { return Ok(None) };
        let Some((value, end)) = step.value_at(position)? else { return Ok(None) };
        self.peeked = None;
        self.lexer.continue_at(end);
        Ok(Some(value))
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

fn joined(conditions: Vec<Condition>, join: fn(Vec<Condition>) -> Condition) -> Option<Condition> {
    (!conditions.is_empty()).then(|| join(conditions))
}

/// The comparison of two values of a row. It never holds if one of them is null.
fn compared(
    left: Expression,
    operator: Operator,
    right: Expression,
    position: usize,
) -> Result<Condition, LanguageError> {
    let comparison = match operator {
        Operator::Equal | Operator::NotEqual => Comparison::Equal,
        Operator::Greater => Comparison::Greater,
        Operator::GreaterOrEqual => Comparison::GreaterOrEqual,
        Operator::Less => Comparison::Less,
        Operator::LessOrEqual => Comparison::LessOrEqual,
        Operator::Matches | Operator::MatchesNot => {
            let message = "a field cannot be a regular expression: write it in quotes";
            return Err(LanguageError::new(position, message));
        }
    };
    let holds = Condition::Compare(left.clone(), comparison, right.clone());
    Ok(match operator {
        Operator::NotEqual => Condition::And(vec![
            Condition::present(left),
            Condition::present(right),
            holds.negated(),
        ]),
        _ => holds,
    })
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
fn is_one_value(condition: &Condition) -> bool {
    use Field::{Duration, EventName, Name, Service, Severity, SpanKind, Status, Time};
    let Condition::Stored(predicate) = condition else { return false };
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

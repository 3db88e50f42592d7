//! Parses tokens by recursive descent: a query is an OR of ANDs of terms.

use needle_storage::predicate::{Comparison, Field, FieldTest, Predicate, TextTest};

use super::error::{LanguageError, shown};
use super::lexer::{Lexer, LexerState};
use super::meaning::{joined, meaning};
use super::token::{Operator, SearchText, Token};
use super::values::{Operand, bare_predicate, compile, quoted_predicate};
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

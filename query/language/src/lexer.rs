//! Splits a query into tokens. The meaning of a character depends on its position: at the start of
//! a term, `/` can start a regular expression and `key:` is a field. Within a value, both are plain
//! text.

use super::error::{LanguageError, shown};
use super::marks::MarkKind;
use super::operators::{key, operator, operator_of_quoted, ordering_operator};
use super::progress::Progress;
use super::token::{Operator, SearchText, Token, is_blank};

/// The position of the lexer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LexerState {
    /// Between terms.
    Term,
    /// Between the values of `field:( ... )`.
    Value,
}

/// What ends a condition, besides the end of the text and a `|`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ConditionEnd {
    /// Nothing else.
    Pipe,
    /// A comma, as in `if(a:1, 1, 0)`.
    Comma,
    /// `ago` and a time, as in `count(where a:1 ago 1d)`.
    Ago,
}

pub(super) struct Lexer<'a> {
    query: &'a str,
    at: usize,
    ends_at: ConditionEnd,
    /// Receives the marks of the tokens.
    progress: Option<&'a Progress>,
}

impl<'a> Lexer<'a> {
    pub(super) fn new(query: &'a str) -> Lexer<'a> {
        Lexer::within_step(query, 0, ConditionEnd::Pipe)
    }

    pub(super) fn within_step(query: &'a str, at: usize, ends_at: ConditionEnd) -> Lexer<'a> {
        Lexer { query, at, ends_at, progress: None }
    }

    /// The same lexer, which also marks what it reads.
    pub(super) fn marking(self, progress: &'a Progress) -> Lexer<'a> {
        Lexer { progress: Some(progress), ..self }
    }

    /// Marks the text from a position to the present one, without its blanks.
    fn mark(&self, from: usize, kind: MarkKind) {
        let text = self.query[from..self.at].trim_start_matches(is_blank);
        let start = self.at - text.len();
        if let Some(progress) = self.progress {
            progress.mark(start..start + text.trim_end_matches(is_blank).len(), kind);
        }
    }

    fn mark_token(&self, token: &Token, start: usize, place: LexerState) {
        match token {
            Token::End => {}
            Token::Open | Token::Close => self.mark(start, MarkKind::Punctuation),
            Token::And | Token::Or | Token::Not => self.mark(start, MarkKind::Keyword),
            Token::Text(text) => self.mark(start, text.mark_kind(place == LexerState::Value)),
            Token::Key { .. } => {
                let is_operator = |c: char| is_blank(c) || ":=<>!~".contains(c);
                let name_end =
                    start + self.query[start..self.at].trim_end_matches(is_operator).len();
                Lexer { at: name_end, ..*self }.mark(start, MarkKind::Field);
                self.mark(name_end, MarkKind::Operator);
            }
        }
    }

    /// Skips what another parser has read.
    pub(super) fn continue_at(&mut self, position: usize) {
        self.at = position;
    }

    /// Consumes an operator and the blanks around it, as after a call.
    pub(super) fn operator(&mut self) -> Option<Operator> {
        let rest = self.rest().trim_start_matches(is_blank);
        let (operator, length) = operator(rest)?;
        self.at = self.query.len() - rest[length..].trim_start_matches(is_blank).len();
        self.mark(self.query.len() - rest.len(), MarkKind::Operator);
        Some(operator)
    }

    /// Whether the word that was just read from a position is a sign of arithmetic, or a comparison
    /// without a field. A star is one only between two words.
    pub(super) fn is_operator(&self, word: &str, position: usize) -> bool {
        let is_between = || {
            let before = self.query[..position].trim_end_matches(is_blank);
            let is_first = before.ends_with(['(', '-'])
                || before.ends_with(" OR")
                || before.to_ascii_lowercase().ends_with("where");
            let after = self.rest().trim_start_matches(is_blank);
            !is_first && !after.is_empty() && !after.starts_with([')', '|', ','])
        };
        matches!(word, "+" | "-" | "/" | "%")
            || word.starts_with(['<', '>'])
            || (word.starts_with(|c: char| c.is_ascii_digit()) && word.contains(['<', '>']))
            || (word == "*" && is_between())
    }

    fn rest(&self) -> &'a str {
        &self.query[self.at..]
    }

    /// The next token and its position.
    pub(super) fn token(&mut self, place: LexerState) -> Result<(Token, usize), LanguageError> {
        self.at += self.rest().len() - self.rest().trim_start_matches(is_blank).len();
        let start = self.at;
        let rest = self.rest();
        let mut chars = rest.chars();
        let token = match (chars.next(), chars.next()) {
            (Some('|'), Some('|')) => self.take(2, Token::Or),
            // A pipe ends the query. Its syntax is different (`steps`).
            (None | Some('|'), _) => Token::End,
            (Some('('), _) => self.take(1, Token::Open),
            (Some(')'), _) => self.take(1, Token::Close),
            (Some(','), _) if place == LexerState::Value => self.take(1, Token::Or),
            (Some(','), _) if self.ends_at == ConditionEnd::Comma => Token::End,
            _ if self.ends_at == ConditionEnd::Ago && is_ago(rest) => Token::End,
            (Some(sign @ ('-' | '!' | '\u{2212}' | '\u{2013}')), Some(next))
                if negates(next, place) =>
            {
                self.take(sign.len_utf8(), Token::Not)
            }
            (Some('"'), _) => {
                let text = self.quoted('"')?;
                match operator_of_quoted(self.rest()).filter(|_| place == LexerState::Term) {
                    Some((operator, length)) => {
                        self.take(length, Token::Key { name: text, operator })
                    }
                    None => Token::Text(SearchText::Quoted(text)),
                }
            }
            _ => match keyword(rest).or_else(|| key(rest).filter(|_| place == LexerState::Term)) {
                Some((token, length)) => self.take(length, token),
                None => Token::Text(self.text(place)?),
            },
        };
        self.mark_token(&token, start, place);
        Ok((token, start))
    }

    /// The end of the query: the position of the first `|`, or the end of the text.
    pub(super) fn end(&self) -> usize {
        self.at
    }

    /// Consumes a `(` that follows directly, as in `field:(a OR b)`, and returns its position.
    pub(super) fn opens_list(&mut self) -> Option<usize> {
        let opens = self.rest().starts_with('(').then_some(self.at);
        self.at += usize::from(opens.is_some());
        opens.inspect(|start| self.mark(*start, MarkKind::Punctuation))
    }

    /// The operator before a value in a list, as in `field:(>1 <5)`.
    pub(super) fn value_operator(&mut self) -> Option<Operator> {
        let (operator, length) = ordering_operator(self.rest())?;
        self.at += length;
        Some(operator)
    }

    /// The value directly after an operator, or `None` if there is none.
    pub(super) fn value(&mut self) -> Result<Option<(SearchText, usize)>, LanguageError> {
        let start = self.at;
        match self.rest().chars().next() {
            None | Some(')' | '|') => Ok(None),
            Some(c) if is_blank(c) => Ok(None),
            Some('[' | '{') if opens_other_syntax(self.rest()) => {
                Err(other_syntax(self.rest(), start))
            }
            _ => {
                let text = self.text(LexerState::Term)?;
                self.mark(start, text.mark_kind(true));
                Ok(Some((text.without_trailing_noise(), start)))
            }
        }
    }

    /// The next word, for a hint.
    pub(super) fn next_word(&self) -> Option<&'a str> {
        self.rest()
            .split(|c: char| is_blank(c) || matches!(c, '(' | ')' | '|' | '"' | ',' | '}'))
            .find(|word| !word.is_empty())
    }

    fn take(&mut self, length: usize, token: Token) -> Token {
        self.at += length;
        token
    }

    pub(super) fn text(&mut self, place: LexerState) -> Result<SearchText, LanguageError> {
        let rest = self.rest();
        if let Some(mark) = rest.chars().next().filter(|c| is_double_quote(*c)) {
            return self.quoted(mark).map(SearchText::Quoted);
        }
        if let Some((text, length)) = single_quoted(rest) {
            self.at += length;
            return Ok(SearchText::Quoted(text.to_owned()));
        }
        if let Some((pattern, ignore_case, length)) = regex(rest) {
            self.at += length;
            return Ok(SearchText::Regex { pattern, ignore_case });
        }
        Ok(self.bare(place))
    }

    /// The text up to the closing quote. Typographic quotes close each other.
    fn quoted(&mut self, mark: char) -> Result<String, LanguageError> {
        let start = self.at;
        let mut text = String::new();
        let mut chars = self.rest().char_indices().skip(1);
        while let Some((at, c)) = chars.next() {
            match c {
                c if c == '"' || (mark != '"' && is_double_quote(c)) => {
                    self.at += at + c.len_utf8();
                    return Ok(text);
                }
                '\\' => match chars.next() {
                    Some((_, 'n')) => text.push('\n'),
                    Some((_, 't')) => text.push('\t'),
                    Some((_, escaped @ ('"' | '\\'))) => text.push(escaped),
                    // Any other backslash is part of the text, as in C:\temp.
                    Some((_, other)) => text.extend(['\\', other]),
                    None => break,
                },
                _ => text.push(c),
            }
        }
        Err(LanguageError::new(start, "this quote is not closed: add a \" at the end of the text"))
    }

    fn bare(&mut self, place: LexerState) -> SearchText {
        let rest = self.rest();
        let (mut text, mut stars, mut length, mut depth) = (String::new(), Vec::new(), 0, 0_usize);
        let mut chars = rest.char_indices().peekable();
        while let Some((at, c)) = chars.next() {
            match c {
                c if is_blank(c) => break,
                c if at > 0 && (c == '|' || is_double_quote(c)) => break,
                ',' if place == LexerState::Value => break,
                ',' if at > 0 && self.ends_at == ConditionEnd::Comma => break,
                // `connect()` is one word: parentheses that are closed within the word belong to
                // it.
                '(' if depth > 0 || closes_within_word(&rest[at..]) => depth += 1,
                ')' if depth > 0 => depth -= 1,
                '(' | ')' => break,
                '*' => stars.push(text.len()),
                '\\' if chars
                    .peek()
                    .is_some_and(|(_, next)| !next.is_alphanumeric() && !next.is_control()) =>
                {
                    let (at, escaped) = chars.next().expect("it was peeked");
                    text.push(escaped);
                    length = at + escaped.len_utf8();
                    continue;
                }
                _ => {}
            }
            text.push(c);
            length = at + c.len_utf8();
        }
        self.at += length;
        SearchText::Bare { text, stars }
    }
}

fn is_ago(rest: &str) -> bool {
    let mut words = rest.split(is_blank).filter(|word| !word.is_empty());
    words.next().is_some_and(|word| word.eq_ignore_ascii_case("ago"))
        && words.next().is_some_and(|time| time.starts_with(|c: char| c.is_ascii_digit()))
}

fn is_double_quote(c: char) -> bool {
    matches!(c, '"' | '\u{201c}' | '\u{201d}' | '\u{201e}' | '\u{201f}')
}

/// `'text'` that ends with the word. In `can't` and `'tis`, the character is an apostrophe.
fn single_quoted(rest: &str) -> Option<(&str, usize)> {
    let is_mark = |c: char| matches!(c, '\'' | '\u{2018}' | '\u{2019}');
    let inner = rest.strip_prefix(is_mark)?;
    let offset = rest.len() - inner.len();
    inner.match_indices(is_mark).find_map(|(at, mark)| {
        let after = &inner[at + mark.len()..];
        let ends = after.chars().next().is_none_or(|c| is_blank(c) || matches!(c, ')' | '|' | ','));
        ends.then_some((&inner[..at], offset + at + mark.len()))
    })
}

/// Whether a value is a range in the syntax of Lucene, or a JSON list or object.
fn opens_other_syntax(rest: &str) -> bool {
    let inside = rest[1..].trim_start_matches(is_blank);
    inside.is_empty() || inside.starts_with(['"', '[', '{', '}', ']']) || range(rest).is_some()
}

/// The bounds of `[a TO b]`.
fn range(rest: &str) -> Option<(&str, &str)> {
    let (inside, _) = rest[1..].split_once([']', '}'])?;
    let (from, to) = inside.split_once(" TO ")?;
    Some((from.trim(), to.trim()))
}

fn other_syntax(rest: &str, position: usize) -> LanguageError {
    let message = match range(rest) {
        Some((from, to)) => {
            format!("a range is written with operators: (>={} <={})", shown(from), shown(to))
        }
        None => "lists and objects cannot be compared: use a field in it, as in user.id:42, or \
            quote the text to search for it"
            .to_owned(),
    };
    LanguageError::new(position, message)
}

/// `-x` negates a term. `--flag`, `->` and `- ` do not. In a list of values, `-5` is a number.
fn negates(next: char, place: LexerState) -> bool {
    match place {
        LexerState::Term => {
            next.is_alphanumeric() || matches!(next, '"' | '(' | '/' | '_' | '@' | '$' | '*')
        }
        LexerState::Value => next.is_alphabetic() || matches!(next, '"' | '(' | '/' | '_'),
    }
}

fn keyword(rest: &str) -> Option<(Token, usize)> {
    [("AND", Token::And), ("OR", Token::Or), ("NOT", Token::Not)].into_iter().find_map(
        |(word, token)| {
            let after = rest.strip_prefix(word)?;
            let ends =
                after.chars().next().is_none_or(|c| is_blank(c) || matches!(c, '(' | ')' | '"'));
            ends.then_some((token, word.len()))
        },
    )
}

/// `/.../` or `/.../i` that ends with the word. `/api/cart` is text.
pub(super) fn regex(rest: &str) -> Option<(String, bool, usize)> {
    let inner = rest.strip_prefix('/')?;
    let mut pattern = String::new();
    let mut chars = inner.char_indices();
    while let Some((at, c)) = chars.next() {
        match c {
            '/' => {
                let after = &inner[at + 1..];
                let (after, ignore_case) =
                    after.strip_prefix('i').map_or((after, false), |after| (after, true));
                let ends = after
                    .chars()
                    .next()
                    .is_none_or(|c| is_blank(c) || matches!(c, ')' | '|' | ','));
                return (ends && !pattern.is_empty())
                    .then(|| (pattern, ignore_case, rest.len() - after.len()));
            }
            '\\' => match chars.next() {
                Some((_, '/')) => pattern.push('/'),
                Some((_, other)) => pattern.extend(['\\', other]),
                None => return None,
            },
            _ => pattern.push(c),
        }
    }
    None
}

fn closes_within_word(rest: &str) -> bool {
    let mut depth = 0_usize;
    for c in rest.chars() {
        match c {
            '(' => depth += 1,
            ')' => {
                depth -= 1;
                if depth == 0 {
                    return true;
                }
            }
            c if is_blank(c) || c == '"' => return false,
            _ => {}
        }
    }
    false
}

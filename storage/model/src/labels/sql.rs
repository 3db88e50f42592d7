//! Finds the verb and the table of an SQL statement, and its pattern.
//!
//! Statements come in every dialect, with the placeholders of every driver, and may be cut. A
//! parser would refuse many of them, so this reads only their tokens.

/// The verbs that read or change rows.
const ROW_VERBS: [&str; 7] = ["SELECT", "INSERT", "UPDATE", "DELETE", "REPLACE", "MERGE", "UPSERT"];
const CALL_VERBS: [&str; 3] = ["CALL", "EXEC", "EXECUTE"];
const OTHER_VERBS: [&str; 11] = [
    "CREATE",
    "ALTER",
    "DROP",
    "TRUNCATE",
    "BEGIN",
    "COMMIT",
    "ROLLBACK",
    "SAVEPOINT",
    "RELEASE",
    "SET",
    "SHOW",
];
/// The words that may stand between a verb or a keyword and the table.
const MODIFIERS: [&str; 6] = ["ONLY", "IGNORE", "LOW_PRIORITY", "IF", "NOT", "EXISTS"];
/// A longer pattern is cut, and ends with `…`.
const PATTERN_BYTES_MAX: usize = 4_096;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum TokenKind {
    Word,
    /// A name in quotes, backticks or brackets.
    Quoted,
    /// A literal or a placeholder.
    Value,
    Sign,
}

#[derive(Clone, Copy, Debug)]
struct Token<'s> {
    kind: TokenKind,
    text: &'s str,
    follows_blank: bool,
    /// The number of parentheses around it.
    depth: usize,
}

impl Token<'_> {
    fn is_one_of(&self, words: &[&str]) -> bool {
        self.kind == TokenKind::Word && words.iter().any(|it| self.text.eq_ignore_ascii_case(it))
    }
}

/// The tokens of a statement, without its comments.
#[derive(Clone)]
struct Tokens<'s> {
    rest: &'s str,
    depth: usize,
}

impl<'s> Iterator for Tokens<'s> {
    type Item = Token<'s>;

    fn next(&mut self) -> Option<Token<'s>> {
        let text = without_blanks(self.rest);
        let follows_blank = text.len() < self.rest.len();
        let (kind, length) = first_token(text)?;
        let (text, rest) = text.split_at(length);
        self.rest = rest;
        self.depth = self.depth.saturating_sub(usize::from(text == ")"));
        let token = Token { kind, text, follows_blank, depth: self.depth };
        self.depth += usize::from(text == "(");
        Some(token)
    }
}

/// A text from its first token on.
fn without_blanks(mut text: &str) -> &str {
    loop {
        text = text.trim_ascii_start();
        let end = match text.as_bytes() {
            [b'-', b'-', ..] => "\n",
            [b'/', b'*', ..] => "*/",
            _ => return text,
        };
        text = text[2..].split_once(end).map_or("", |(_, behind)| behind);
    }
}

/// The kind and the length of the token at the start of a text.
fn first_token(text: &str) -> Option<(TokenKind, usize)> {
    let bytes = text.as_bytes();
    let is_in_word = |byte: &u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | 0x80..);
    let word_end =
        |start: usize| start + bytes[start..].iter().take_while(|it| is_in_word(it)).count();
    let closed_by = |end: u8| memchr::memchr(end, &bytes[1..]).map_or(bytes.len(), |at| at + 2);
    Some(match bytes {
        [] => return None,
        [b'\'', ..] => (TokenKind::Value, string_length(bytes)),
        [quote @ (b'"' | b'`'), ..] => (TokenKind::Quoted, closed_by(*quote)),
        [b'[', next, ..] if next.is_ascii_alphabetic() => (TokenKind::Quoted, closed_by(b']')),
        [b'0'..=b'9', ..] => {
            (TokenKind::Value, bytes.iter().take_while(|it| is_in_word(it) || **it == b'.').count())
        }
        [b'?', ..] => (TokenKind::Value, 1),
        [b'%', b'(', ..] => (TokenKind::Value, word_end(closed_by(b')'))),
        // A cast of PostgreSQL.
        [b':', b':', ..] => (TokenKind::Sign, 2),
        [b'%' | b'$' | b':' | b'@', next, ..] if is_in_word(next) => {
            (TokenKind::Value, word_end(1))
        }
        [first, ..] if is_in_word(first) => (TokenKind::Word, word_end(0)),
        _ => (TokenKind::Sign, 1),
    })
}

/// The length of a string with its quotes. A quote within it is doubled, or follows a backslash.
fn string_length(bytes: &[u8]) -> usize {
    let mut at = 1;
    loop {
        match bytes[at..] {
            [] => return at,
            [b'\\', b'\\' | b'\'', ..] | [b'\'', b'\'', ..] => at += 2,
            [b'\'', ..] => return at + 1,
            _ => at += 1,
        }
    }
}

/// The main verb of a statement, and the tokens behind it.
fn verb_of(statement: &str) -> Option<(Token<'_>, Tokens<'_>)> {
    let mut tokens = Tokens { rest: statement, depth: 0 };
    let mut verb = tokens.find(|token| !matches!(token.text, "(" | "{"))?;
    if verb.is_one_of(&["WITH"]) {
        verb = tokens.find(|token| token.depth == verb.depth && token.is_one_of(&ROW_VERBS))?;
    }
    let verbs = [&ROW_VERBS[..], &CALL_VERBS, &OTHER_VERBS];
    verbs.into_iter().any(|verbs| verb.is_one_of(verbs)).then_some((verb, tokens))
}

/// The verb and the first table of a statement: `SELECT orders`. None if the text is no SQL.
pub(super) fn summary(statement: &str) -> Option<String> {
    let (verb, rest) = verb_of(statement)?;
    let name = verb.text.to_ascii_uppercase();
    let behind = |keyword| name_behind(keyword, rest.clone(), verb.depth);
    let subject = match name.as_str() {
        "SELECT" => behind("FROM").or_else(|| function_at(rest.clone())),
        "DELETE" => behind("FROM"),
        "INSERT" | "REPLACE" | "MERGE" | "UPSERT" => behind("INTO"),
        "UPDATE" | "CALL" | "EXEC" | "EXECUTE" => name_at(rest),
        _ => behind("TABLE"),
    };
    Some(subject.map_or_else(|| name.clone(), |subject| format!("{name} {subject}")))
}

/// The name behind a keyword of a query. If a subquery stands there, it is the name in that.
fn name_behind(keyword: &str, mut tokens: Tokens<'_>, mut depth: usize) -> Option<String> {
    loop {
        tokens.find(|token| token.depth == depth && token.is_one_of(&[keyword]))?;
        if let Some(name) = name_at(tokens.clone()) {
            return Some(name);
        }
        depth = tokens.find(|token| token.text != "(")?.depth;
    }
}

/// The name at the start of some tokens, with its schema and without quotes.
fn name_at(tokens: Tokens<'_>) -> Option<String> {
    let mut tokens = tokens.skip_while(|token| token.is_one_of(&MODIFIERS));
    let mut name = String::new();
    loop {
        let part =
            tokens.next().filter(|it| matches!(it.kind, TokenKind::Word | TokenKind::Quoted));
        name.push_str(part?.text.trim_matches(['"', '`', '[', ']']));
        if tokens.next().is_none_or(|token| token.text != ".") {
            return Some(name);
        }
        name.push('.');
    }
}

fn function_at(mut tokens: Tokens<'_>) -> Option<String> {
    let name = tokens.next().filter(|token| token.kind == TokenKind::Word)?;
    (tokens.next()?.text == "(").then(|| name.text.to_owned())
}

/// A statement with `?` for each value and each list of values. None unless it reads or changes
/// rows, or calls a procedure: the name of a savepoint differs each time.
pub(super) fn pattern(statement: &str) -> Option<String> {
    verb_of(statement).filter(|(verb, _)| !verb.is_one_of(&OTHER_VERBS))?;
    let mut pattern = String::new();
    for token in (Tokens { rest: statement, depth: 0 }) {
        let is_in_list = pattern.ends_with(['(', ',']) || matches!(token.text, ")" | "," | ";");
        if pattern.ends_with(',') || token.follows_blank && !is_in_list && !pattern.is_empty() {
            pattern.push(' ');
        }
        pattern.push_str(if token.kind == TokenKind::Value { "?" } else { token.text });
        for repetition in [", ?", ", (?)"] {
            let item = &repetition[2..];
            if let Some(list) = pattern.strip_suffix(repetition).filter(|it| it.ends_with(item)) {
                pattern.truncate(list.len());
            }
        }
        if pattern.len() > PATTERN_BYTES_MAX {
            pattern.truncate(pattern.floor_char_boundary(PATTERN_BYTES_MAX));
            pattern.push('…');
            break;
        }
    }
    Some(pattern)
}

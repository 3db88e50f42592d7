//! Reads the head of a line word by word.

mod levels;

use std::borrow::Cow;

use super::Head;
use super::groups::{self, has_capital_within, is_ids, place_of};
use super::shape::Token;
use crate::lines::fields::entry::Level;
use crate::lines::fields::{Field, FieldValue, keys};
use crate::severity::{severity_of_letter, severity_of_word};
use crate::timestamps::TimestampParser;

/// More words do not stand before a text.
const WORDS_MAX: usize = 14;
/// Longer brackets are part of the text.
const GROUP_BYTES_MAX: usize = 160;
/// OpenStack writes two request ids, a user, a project and their domains.
const IDS_BYTES_MAX: usize = 400;

/// A word of the head.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Word<'t> {
    /// `[main]`, `(http-3)`
    Group(&'t str),
    Number(&'t str),
    /// `com.shop.Cart`, `payments`
    Name(&'t str),
    /// `cart.go:12`
    Place(&'t str, &'t str),
}

impl Word<'_> {
    /// Its kind in a shape; none for ids, which only some lines of a source have.
    fn token(&self) -> Option<Token> {
        match self {
            Word::Group(group) if is_ids(group) && !group.contains(',') => None,
            Word::Group(_) => Some(Token::Group),
            Word::Number(_) => Some(Token::Number),
            Word::Name(_) => Some(Token::Name),
            Word::Place(..) => Some(Token::Place),
        }
    }
}

struct Scanner<'t, 'r> {
    text: &'t str,
    at: usize,
    /// `None` if no time is looked for.
    times: Option<&'r TimestampParser<'r>>,
    /// Whether the records of the source begin with a time and a level.
    is_of_logger: bool,
    /// Whether the time is a number since 1970 that does not begin the line.
    is_time_a_number: bool,
    head: Head<'t>,
    /// Words that are part of the head if it goes on behind them.
    open: Vec<Word<'t>>,
    /// The place behind the brackets of a logger: those of a thread may follow.
    behind_logger: Option<usize>,
}

pub(super) fn scan<'t>(
    text: &'t str,
    is_of_logger: bool,
    times: Option<&TimestampParser<'_>>,
) -> Head<'t> {
    let mut scanner = Scanner {
        text,
        at: groups::chromium_processes(text),
        times,
        is_of_logger,
        is_time_a_number: false,
        head: Head::default(),
        open: Vec::new(),
        behind_logger: None,
    };
    for _ in 0..WORDS_MAX {
        if !scanner.word() {
            break;
        }
    }
    scanner.finish()
}

impl<'t> Scanner<'t, '_> {
    fn rest(&self) -> &'t str {
        &self.text[self.at..]
    }

    fn byte(&self, offset: usize) -> u8 {
        self.text.as_bytes().get(self.at + offset).copied().unwrap_or(0)
    }

    /// Takes the next word; false where the text begins.
    fn word(&mut self) -> bool {
        self.skip_separators();
        if self.at == self.text.len() {
            return false;
        }
        if self.time() || self.level() {
            return true;
        }
        let is_complete = self.head.level.is_some();
        match self.byte(0) {
            b'[' | b'(' | b'<' | b'{' => self.group(),
            b'0'..=b'9' if !is_complete || self.byte(0) != 0 => self.number() || self.name(),
            _ => self.name(),
        }
    }

    /// What stands between words; an opening bracket only where a time or a level follows it.
    fn skip_separators(&mut self) {
        let bytes = self.text.as_bytes();
        loop {
            // A no-break blank, as in what was copied from a page.
            if self.byte(0) == 0xc2 && self.byte(1) == 0xa0 {
                self.at += 2;
                continue;
            }
            let is_separator = match self.byte(0) {
                b' ' | b'\t' | b'|' | b']' | b')' | b',' | b';' | b'>' => true,
                // Cisco marks a time that is not exact by a star.
                b'*' if self.head.time.is_none() && self.byte(1).is_ascii_uppercase() => true,
                b':' | b'-' | b'#' | b'*' | b'/' => {
                    let next = self.byte(1);
                    let before = if self.at == 0 { b' ' } else { bytes[self.at - 1] };
                    let is_alone = matches!(next, b' ' | b'\t' | 0 | b':' | b'-' | b'#' | b'[')
                        || before == b':'
                        || before == b']';
                    // `WARNING/MainProcess`
                    let is_behind_level = self.at == self.head.end && self.head.level.is_some();
                    is_alone
                        || is_behind_level
                        || (self.byte(0) == b':' && before.is_ascii_alphanumeric())
                }
                b'"' => {
                    self.head.time.is_none() && self.byte(1).is_ascii_digit()
                        || self.head.time.is_some()
                            && self.open.is_empty()
                            && self.head.level.is_none()
                }
                _ => false,
            };
            if !is_separator || self.at == self.text.len() {
                return;
            }
            self.at += 1;
        }
    }

    fn time(&mut self) -> bool {
        let opening = usize::from(matches!(self.byte(0), b'[' | b'(' | b'<' | b'"' | b'\''));
        if self.head.time.is_some() {
            return false;
        }
        let Some(text) = self.text.get(self.at + opening..) else { return false };
        let Some(end) = self.end_of_time(text) else { return false };
        let digits = text.bytes().take_while(u8::is_ascii_digit).count();
        let is_number = digits == end && matches!(digits, 10 | 13 | 16 | 19);
        let is_word = |word: &Word<'_>| match word {
            Word::Name(name) => !name.contains('='),
            word => matches!(word, Word::Number(_)),
        };
        self.is_time_a_number = is_number && opening == 0 && self.at > 0;
        // `# Time: ...` of MySQL's slow log. Among the heads of a logger it is a header in a dump.
        let is_label = matches!(self.open[..], [Word::Name(name)] if keys::is_time_label(name))
            && self.text[..self.at].ends_with(": ")
            && !self.is_of_logger;
        self.head.is_time_doubtful =
            is_number && opening == 0 || !is_label && self.open.iter().any(is_word);
        self.at += opening + end;
        self.head.time = Some(text);
        // glog writes the level before the date: `E0517 ...`.
        if let [letter @ b'A'..=b'Z', b'0'..=b'9', ..] = text.as_bytes()
            && let Some(severity) = severity_of_letter(*letter)
        {
            self.take_level(Level::of(severity));
        }
        self.commit();
        self.head.shape.push(Token::Time);
        true
    }

    fn end_of_time(&self, text: &str) -> Option<usize> {
        self.times?.end_of_time(text)
    }

    /// `[main]`; the time and the level in brackets were looked for before.
    fn group(&mut self) -> bool {
        let close = match self.byte(0) {
            b'[' => ']',
            b'(' => ')',
            b'<' => '>',
            // `{taskinstance.py:1150}` of Airflow, `{7f3a...}` of ClickHouse
            b'{' if self.byte(1).is_ascii_alphanumeric() => '}',
            b'{' if self.byte(1) == b'}' && self.head.time.is_some() => {
                self.at += 2;
                return true;
            }
            _ => return false,
        };
        let start = self.at;
        let head = &self.rest()[..self.rest().floor_char_boundary(IDS_BYTES_MAX)];
        let Some(length) = head.find(close).filter(|length| *length > 1) else { return false };
        let content = &head[1..length];
        let is_long = length >= GROUP_BYTES_MAX;
        if (is_long || close == '}' && place_of(content).is_none()) && !is_ids(content) {
            return false;
        }
        // `INFO[0012]`: seconds since the start
        if self.at == self.head.end
            && self.head.level.is_some()
            && content.bytes().all(|byte| byte.is_ascii_digit())
        {
            self.at += length + 1;
            self.head.end = self.at;
            return true;
        }
        if self.head.level.is_none() {
            // `[proxy:error]` of Apache, `[x.cc:ERROR]`, `[Server thread/INFO]` of Minecraft
            let (before, word) = content.rsplit_once([':', '/']).unwrap_or(("", content));
            let is_last = if content[before.len()..].starts_with('/') {
                before.ends_with(char::is_alphanumeric)
                    && word.bytes().all(|byte| byte.is_ascii_uppercase())
            } else {
                !before.is_empty() && !content.contains(' ')
            };
            if let Some(level) = Level::of_word(word).filter(|_| is_last) {
                self.at += length + 1;
                self.take_level(level);
                return true;
            }
        }
        // `(77): ` is a process, and the message follows it.
        if self.head.level.is_some()
            && self.open.is_empty()
            && groups::process(self.rest()).is_some()
        {
            return false;
        }
        self.open.push(
            place_of(content)
                .map_or(Word::Group(content.trim()), |(file, line)| Word::Place(file, line)),
        );
        // `[WARN ][o.e.n.Node] [node-1] started`: columns in brackets touch each other.
        let is_column = self.text[..self.at].ends_with(']');
        self.at += length + 1;
        let is_logger = self.head.time.is_some()
            && (groups::is_logger(content)
                || groups::pairs(content).is_some()
                || place_of(content).is_some()
                || close == ')' && self.behind_logger.is_some_and(|end| end + 1 == start));
        if self.head.level.is_some() && (is_column || is_ids(content) || is_logger) {
            // `[req-... - - -]` behind the logger: its ids are found in the line.
            let names_end = self.head.names_end;
            self.commit();
            self.head.names_end = names_end;
            self.behind_logger = is_logger.then_some(self.at);
        }
        true
    }

    fn number(&mut self) -> bool {
        let length = self.rest().bytes().take_while(u8::is_ascii_digit).count();
        let next = self.byte(length);
        // A text may begin with a number; behind the level only that of a process is part of the
        // head.
        let is_glog = self.head.level.as_ref().is_some_and(|level| level.text.is_empty())
            && self.text.as_bytes()[0].is_ascii_uppercase();
        let is_process = self.head.level.is_none()
            || self.rest()[length..].starts_with(" ---")
            || next == b']'
            || is_glog;
        if length > 10
            || !matches!(next, b' ' | b'\t' | b']' | b'|' | b':' | b'#' | b',')
            || !is_process
        {
            return false;
        }
        self.open.push(Word::Number(&self.rest()[..length]));
        self.at += length;
        true
    }

    /// A name and what ends it: `com.shop.Cart : `, `shop.pay - `, `|Shop.Cart|`, `main.go:40: `,
    /// `local.ERROR: `.
    fn name(&mut self) -> bool {
        let rest = self.rest();
        let length = self.name_length();
        let (word, after) = rest.split_at(length);
        let name = word.trim_end_matches(':');
        if name.is_empty() || length > GROUP_BYTES_MAX {
            return false;
        }
        let has_colon = word.len() > name.len();
        if word == "in" && self.is_behind_level_of_flask() {
            return self.module();
        }
        if self.head.level.is_some() && has_colon && groups::is_message_code(name) {
            self.commit();
            return false;
        }
        if self.head.level.is_some() && has_colon && severity_of_word(name).is_some() {
            return false;
        }
        if self.head.level.is_none()
            && self.level_in(name, has_colon || after.starts_with(['[', ' ']))
        {
            return true;
        }
        let is_column = after.starts_with(['|', '\t']);
        let is_ended = self.is_name_ended(has_colon, after);
        let is_telling = name.contains(['.', '_', '/', '$', '@', '#'])
            || name.contains("::")
            || has_capital_within(name)
            || name.contains(['=', '0', '1', '2', '3', '4', '5', '6', '7', '8', '9']);
        if let Some((file, line)) = place_of(name).filter(|_| is_ended) {
            self.open.push(Word::Place(file, line));
        } else {
            self.open.push(Word::Name(name));
        }
        self.at += length;
        let is_upper = name.bytes().all(|byte| !byte.is_ascii_lowercase());
        let is_place = matches!(self.open.last(), Some(Word::Place(..)));
        // `pid=77 class=PayJob` of Sidekiq are no words of a sentence.
        let is_word = |word: &&Word<'_>| matches!(word, Word::Name(name) if !name.contains('='));
        let names = self.open.iter().filter(is_word).count();
        if self.head.time.is_none() && self.head.level.is_none() {
            return names <= 2
                && (is_telling
                    || is_ended
                    || name.bytes().all(|byte| !byte.is_ascii_uppercase())
                    || names < 2);
        }
        if self.head.level.is_none() {
            // A level may still come, behind names and not behind words of a sentence.
            return is_ended
                || names <= 3
                    && (is_telling
                        || after.starts_with("   ")
                        || names == 1 && (!name.starts_with(char::is_uppercase) || is_upper));
        }
        // With the level known, a name that is ended is the logger's; oslo puts it between blanks
        // before its brackets.
        let is_logger = is_ended && (is_telling || is_column || self.open.len() > 1 || !has_colon)
            || after.starts_with(" [") && name.contains('.') && !has_colon
            // Tomcat: `SEVERE [main] org.apache.Catalina.start Server ...`
            || after.starts_with(' ') && name.matches('.').count() > 1 && matches!(self.open.first(), Some(Word::Group(_)));
        if is_logger {
            self.commit();
        }
        is_logger && (is_column || after.starts_with(" [") || is_place)
    }

    /// Flask writes `[TIME] LEVEL in MODULE: ` (`default_handler` in flask/logging.py).
    fn is_behind_level_of_flask(&self) -> bool {
        let (start, end) = self.head.level_at;
        self.head.is_complete() && self.at == end + 1 && self.text[..start].ends_with("] ")
    }

    /// Takes the name behind `in `, if a colon ends it. The message follows.
    fn module(&mut self) -> bool {
        let mut words = self.rest().split(' ');
        if let Some(name) = words.nth(1).and_then(|word| word.strip_suffix(':')) {
            self.at += "in :".len() + name.len();
            self.open.push(Word::Name(name));
            self.commit();
        }
        false
    }

    /// The length of the name at this place, with the colons behind it.
    fn name_length(&self) -> usize {
        let rest = self.rest();
        let is_part = |c: char| c.is_alphanumeric() || "._-/$@:#=+~&*%".contains(c);
        let length = rest.find(|c| !is_part(c)).unwrap_or(rest.len());
        // `MainThread::INFO::2011-12-05 07:04:56`
        let cut = rest[..length].match_indices("::").map(|(at, _)| at).find(|at| {
            let next = rest[at + 2..].split(':').next().unwrap_or_default();
            *at > 0
                && (severity_of_word(next).is_some()
                    || self.head.time.is_none() && self.end_of_time(&rest[at + 2..]).is_some())
        });
        // `WARNING:shop.cart:cart slow`, Python's own form
        let is_python = self.head.level.is_some()
            && self.at == self.head.end + 1
            && self.text[..self.at].ends_with(':');
        let cut = cut.or_else(|| is_python.then(|| rest[..length].find(':')).flatten());
        cut.unwrap_or(length)
    }

    /// Whether the text behind a name shows that the name ends there.
    fn is_name_ended(&self, has_colon: bool, after: &str) -> bool {
        has_colon && after.starts_with([' ', '\t'])
            || after.starts_with(['|', '\t'])
            || after.trim_start_matches(' ').starts_with(": ") && after.starts_with(' ')
            || after.starts_with(" - ")
            || after.starts_with(" -- ")
            || after.starts_with(']') && self.head.level.is_some()
            || after.starts_with('(') && after.contains("): ")
            || after.starts_with(':')
            // `E/flutter ( 1234): text` of logcat
            || after.trim_start().starts_with('(')
                && after.contains("): ")
                && self.text.as_bytes().get(1) == Some(&b'/')
    }

    /// All words so far are part of the head.
    fn commit(&mut self) {
        let (has_level, words) = (self.head.level.is_some(), std::mem::take(&mut self.open));
        let groups = words
            .iter()
            .filter(|word| matches!(word, Word::Group(group) if !is_ids(group)))
            .count();
        let mut groups_seen = 0;
        for word in words {
            word.token().into_iter().for_each(|token| self.head.shape.push(token));
            match word {
                Word::Group(group) if is_ids(group) => {
                    // `[orders,trace,span]` of Spring Cloud Sleuth
                    let name = group.split(',').next().unwrap_or_default();
                    if group.contains(',')
                        && has_level
                        && !name.is_empty()
                        && !name.contains([' ', '='])
                        && self.head.service.is_none()
                    {
                        self.head.service = Some(name);
                    }
                }
                // `[shop] [main]` of Spring Boot: the application, then the thread.
                Word::Group(group)
                    if has_level && groups == 2 && groups_seen == 0 && self.is_spring() =>
                {
                    groups_seen += 1;
                    self.head.service = self.head.service.or(Some(group));
                }
                Word::Group(group) => {
                    groups_seen += 1;
                    self.group_fields(group);
                }
                Word::Number(number) => {
                    self.head.fields.push(Field::typed("process.pid", Cow::Borrowed(number)));
                }
                Word::Name(name) => match name.split_once('=') {
                    Some(pair) if !pair.0.is_empty() => self.head.add_pair(pair, true),
                    _ if name.starts_with('#') => self
                        .head
                        .fields
                        .push(Field::typed("process.pid", Cow::Borrowed(&name[1..]))),
                    _ if name.len() > 1 && !is_ids(name) => {
                        self.head.fields.push(Field::text("logger", name.trim_start_matches(':')));
                    }
                    _ => {}
                },
                Word::Place(file, line) => {
                    self.head.fields.push(Field::text("code.file.path", file));
                    self.head.fields.push(Field::typed("code.line.number", Cow::Borrowed(line)));
                }
            }
        }
        self.head.end = self.at;
        self.head.names_end = self.at;
    }

    fn is_spring(&self) -> bool {
        self.text[..self.at].contains(" --- ")
    }

    fn group_fields(&mut self, group: &'t str) {
        // `[pid 77:tid 88]`, `[client 203.0.113.9:1234]`
        if let Some(pairs) = groups::pairs(group) {
            return pairs.for_each(|pair| self.head.add_pair(pair, false));
        }
        let (name, value) = group.split_once([' ', '=']).unwrap_or(("", group));
        let field = match name {
            "pid" => {
                Field::typed("process.pid", Cow::Borrowed(value.split(':').next().unwrap_or(value)))
            }
            "client" => Field::text("client.address", value),
            _ if !group.is_empty() && group.bytes().all(|byte| byte.is_ascii_digit()) => {
                Field::typed("process.pid", Cow::Borrowed(group))
            }
            _ if groups::is_logger(group) => Field::text("logger", group),
            _ if group.len() <= 64 && !group.trim_matches(['-', ' ']).is_empty() => {
                Field::text("thread.name", group)
            }
            _ => return,
        };
        self.head.fields.push(field);
    }

    /// The head, with its end at the text.
    fn finish(mut self) -> Head<'t> {
        if self.head.time.is_none() && self.head.level.is_none() {
            return Head::default();
        }
        let text = &self.text[self.head.end..];
        if self.head.level.is_none() {
            self.head.level = self.redis_level(text).or_else(|| groups::cisco_level(text));
        }
        self.head.is_time_doubtful &= self.head.level.is_none() || self.is_time_a_number;
        let text = groups::behind_closing(&self.text[..self.head.end], text);
        let text = ["- ", "– ", "! ", "-- : ", "-- ", ": ", "| ", "* ", "# ", "--- "]
            .iter()
            .find_map(|separator| text.strip_prefix(separator))
            .unwrap_or(text);
        // `PHP Fatal error:  ...`
        let is_fatal = self.head.level.as_ref().is_some_and(|level| level.text == "Fatal");
        let text = text.strip_prefix("error:").filter(|_| is_fatal).unwrap_or(text);
        let mut text = text.trim_start();
        if let Some(begin) = groups::end_of_spring(text) {
            text = &text[begin..];
        } else if let Some((fields, begin)) = groups::process(text) {
            self.head.shape.push(Token::Process);
            for field in fields {
                if let FieldValue::Text(Cow::Borrowed(name)) = field.value
                    && field.key == "service.name"
                {
                    self.head.service = Some(name);
                } else {
                    self.head.fields.push(field);
                }
            }
            text = &text[begin..];
        } else if let Some((file, line, begin)) = groups::chromium_place(text) {
            self.head.fields.push(Field::text("code.file.path", file));
            self.head.fields.push(Field::typed("code.line.number", Cow::Borrowed(line)));
            text = &text[begin..];
        }
        self.head.end = self.text.len() - text.len();
        self.head
    }
}

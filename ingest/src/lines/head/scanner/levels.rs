//! Decides whether a word or a letter of a head is its level.

use needle_storage::model::Severity;

use super::{Scanner, Word};
use crate::lines::fields::entry::Level;
use crate::lines::head::groups::{self, is_about};
use crate::lines::head::shape::Token;
use crate::severity::{severity_of_letter, severity_of_word};

impl<'t> Scanner<'t, '_> {
    /// The level ends at this place.
    pub(super) fn take_level(&mut self, level: Level<'t>) {
        self.head.level = Some(level);
        self.commit();
        self.head.shape.push(Token::Level);
    }

    pub(super) fn level(&mut self) -> bool {
        if self.head.level.is_some() {
            return false;
        }
        let bracket = matches!(self.byte(0), b'[' | b'(' | b'<');
        let start = self.at + usize::from(bracket);
        let start = start
            + self
                .text
                .get(start..)
                .map_or(0, |text| text.len() - text.trim_start_matches(' ').len());
        let Some(text) = self.text.get(start..) else { return false };
        let length = text.find(|c: char| !c.is_alphanumeric()).unwrap_or(text.len());
        let (word, after) = text.split_at(length);
        let level = match word.as_bytes() {
            [letter] => self.letter(*letter, after, bracket),
            _ if length < 3 => None,
            _ => severity_of_word(word)
                .filter(|_| self.is_level(word, after, bracket))
                .and_then(|_| Level::of_word(word)),
        };
        let is_item = || self.head.time.is_none() && groups::begins_list(after, word.len() == 1);
        let Some(level) = level.filter(|_| !is_item()) else {
            return false;
        };
        if !bracket && self.is_in_sentence(word) {
            // "database error: disk full" has a level, and all its words are the message.
            self.head.level = Some(level);
            self.at = self.text.len();
            return true;
        }
        self.at = start + length;
        self.head.level_at = (start, self.at);
        self.take_level(level);
        true
    }

    /// Whether the level word at this place follows a plain word as in a sentence.
    fn is_in_sentence(&self, level: &str) -> bool {
        let Some(Word::Name(name)) = self.open.last() else { return false };
        let is_plain = name.chars().skip(1).all(char::is_lowercase)
            && self.text[..self.at].strip_suffix(' ').is_some_and(|before| before.ends_with(name));
        is_plain
            && (level.contains(char::is_lowercase)
                || self.head.time.is_none() && self.open.len() > 1)
    }

    /// `[E]`, `1234 1250 E Tag:`
    fn letter(&self, letter: u8, after: &str, bracket: bool) -> Option<Level<'t>> {
        let is_column = bracket && after.starts_with([']', ')', '>'])
            || after.starts_with('/') && self.head.time.is_some()
            // `E/flutter ( 1234): text` of logcat
            || after.starts_with('/') && self.at == 0 && after.contains("): ")
            // `0000004a Pay           E PAY0001E: text` of WebSphere
            || after.starts_with(' ')
                && self.head.time.is_some()
                && self.open.len() > 1
                && self.text[..self.at].ends_with("  ")
                && after[1..].starts_with(|c: char| c.is_ascii_uppercase())
            || after.starts_with([' ', '|'])
                && matches!(self.open.last(), Some(Word::Number(_)))
                // `812:C` is a process of Redis and its role.
                && !self.text[..self.at].ends_with(':')
            // Older ones: `I NETWORK  [listener] ...`
            || self.head.time.is_some() && groups::is_component(after)
            // MongoDB: `I  NETWORK  [listener] ...`
            || after.starts_with("  ") && self.head.time.is_some() && after.trim_start().starts_with(|c: char| c.is_ascii_uppercase());
        let severity =
            severity_of_letter(letter).filter(|_| is_column && letter.is_ascii_uppercase())?;
        Some(Level::of(severity))
    }

    /// Whether a word that may be a level is one here: "error" and "info" are also words of
    /// sentences.
    fn is_level(&self, word: &str, after: &str, bracket: bool) -> bool {
        /// Words that are more often something else.
        const OTHERS: [&str; 14] = [
            "attention",
            "grave",
            "log",
            "config",
            "fine",
            "audit",
            "alert",
            "success",
            "system",
            "note",
            "default",
            "fail",
            "failure",
            "spam",
        ];
        let before = if self.at == 0 { b' ' } else { self.text.as_bytes()[self.at - 1] };
        let next = match after.as_bytes() {
            // A no-break blank
            [] | [0xc2, 0xa0, ..] => b' ',
            [next, ..] => *next,
        };
        let is_delimited = bracket && matches!(next, b']' | b')' | b'>' | b' ' | b':' | b'/')
            || matches!(next, b']' | b')' | b'|' | b'\t')
            || before == b'"' && next == b'"'
            || next == b'>' && self.head.time.is_some()
            || next == b':' && !after.starts_with("::") && !after[1..].starts_with('/')
            || matches!(before, b'|' | b':' | b'\t') && matches!(next, b':' | b' ')
            || next == b'/' && before == b' ' && self.head.time.is_some();
        // `audit: type=1400 ...` of the kernel. `fail: ` is of .NET.
        let is_key = self.at == 0 && next == b':' && word != "fail" && OTHERS.contains(&word);
        if is_delimited {
            return !is_key;
        }
        // `npm ERR! code ENOENT`
        if word == "ERR" && next == b'!' {
            return true;
        }
        // NestJS: `LOG [NestFactory] ...`; Tomcat in French: `GRAVE [main] ...`
        if matches!(word, "LOG" | "GRAVE") && after.starts_with(" [") {
            return true;
        }
        if next != b' ' && next != b'[' && next != b','
            || OTHERS.iter().any(|other| other.eq_ignore_ascii_case(word))
        {
            return false;
        }
        let is_upper = !word.contains(char::is_lowercase);
        let following = after.trim_start();
        match word.as_bytes()[0] {
            _ if is_upper => true,
            // "Error connecting to ..."
            _ if following.starts_with("error:") => true,
            b'A'..=b'Z' => {
                self.head.time.is_some() && !following.starts_with(|c: char| c.is_ascii_lowercase())
            }
            // "error rate: 0"
            _ => self.head.time.is_some() && self.open.is_empty() && !is_about(following),
        }
    }

    /// `local.ERROR`: the channel of Monolog and its level.
    pub(super) fn level_in(&mut self, name: &'t str, is_ended: bool) -> bool {
        let Some((channel, word)) = name.rsplit_once(['.', ':', '=']).filter(|_| is_ended) else {
            return false;
        };
        let is_upper = word.len() > 2 && word.bytes().all(|byte| byte.is_ascii_uppercase());
        let is_assigned = ["level", "lvl", "severity"]
            .iter()
            .any(|key| channel.to_ascii_lowercase().ends_with(key));
        let Some(level) = Level::of_word(word).filter(|_| is_upper || is_assigned) else {
            return false;
        };
        if !is_assigned {
            self.open.push(Word::Name(channel.trim_end_matches(':')));
        }
        self.at += name.len();
        self.take_level(level);
        true
    }

    /// Redis begins a line with its process and its role.
    pub(super) fn is_redis(&self) -> bool {
        let rest = self.text.trim_start_matches(|c: char| c.is_ascii_digit());
        matches!(rest.as_bytes(), [b':', b'M' | b'S' | b'C' | b'X', b' ', ..])
    }

    /// The sign that Redis writes behind its time: `77:M 18 Dec 2026 01:12:03.123 # ...`
    pub(super) fn redis_level(&self, text: &str) -> Option<Level<'static>> {
        let severity = match text.trim_start().as_bytes() {
            _ if !self.is_redis() => return None,
            [b'.', b' ', ..] => Severity::DEBUG,
            [b'-', b' ', ..] => Severity::INFO,
            [b'*', b' ', ..] => Severity(10),
            [b'#', b' ', ..] => Severity::WARN,
            _ => return None,
        };
        Some(Level::of(severity))
    }
}

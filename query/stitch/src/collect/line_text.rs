//! Reduces what a log record says to the hashes and numbers that a call model compares.
//!
//! The reader knows HTTP, IP addresses, units of time, and a few words for durations, calls and
//! jobs. It knows no vendor.

use std::net::IpAddr;
use std::sync::Arc;

use needle_model::conventions::{METHOD, OUTCOME, PATH, REQUEST_LINE, STATUS, URL};
use needle_model::{Log, Value};

use crate::peer_names::authority_of;

/// The hash of a text, whatever its case.
pub(crate) type Token = u64;

/// So many bytes of the message and of each value are read.
const TEXT_BYTES_MAX: usize = 400;
const ATTRIBUTES_MAX: usize = 48;
const WORDS_MAX: usize = 10;

const METHODS: [&str; 7] = ["GET", "POST", "PUT", "PATCH", "DELETE", "HEAD", "OPTIONS"];
const UNITS_MS: [(&str, f64); 7] =
    [("s", 1e3), ("sec", 1e3), ("ms", 1.0), ("us", 1e-3), ("µs", 1e-3), ("μs", 1e-3), ("ns", 1e-6)];
const DURATION_WORDS: [&str; 9] =
    ["dur", "elapsed", "laten", "took", "time", "sec", "milli", "cost", "spent"];
const QUEUE_WORDS: [&str; 8] =
    ["queue", "publish", "job", "task", "dispatch", "schedul", "emit", "produc"];
const CALL_WORDS: [&str; 6] = ["call", "asking", "requesting", "invok", "upstream", "downstream"];
const START_WORDS: [&str; 4] = ["start", "begin", "received", "incoming"];
const END_WORDS: [&str; 4] = ["finish", "complet", "done", "succe"];
/// Keys with these words name what a request without a path asks for.
const SUBJECT_WORDS: [&str; 9] =
    ["method", "job", "task", "queue", "topic", "route", "action", "handler", "operation"];

/// What a log record says.
#[derive(Debug, Default)]
pub(crate) struct LineText {
    /// The first words and arrows of the message. They end where an HTTP request begins.
    pub(crate) words: Vec<Token>,
    /// Its keys, and whether it has a path, a host and a status.
    pub(crate) shape: Token,
    /// The job or the remote procedure that it names, or 0.
    pub(crate) subject: Token,
    pub(crate) method: Option<&'static str>,
    /// The path of its request, with the query.
    pub(crate) target: Option<Box<str>>,
    /// The host and the port of its URL, in lower case.
    pub(crate) host: Option<Box<str>>,
    /// The status of HTTP. An outcome of another protocol counts as 200.
    pub(crate) status: Option<i64>,
    /// What may be the name of a service.
    pub(crate) names: Vec<Token>,
    /// What has digits, and may name a thing that two services handle.
    pub(crate) values: Vec<Token>,
    /// What may be a duration.
    pub(crate) numbers: Vec<LoggedNumber>,
    pub(crate) client: ClientMarks,
    pub(crate) mentions_queue: bool,
    /// Whether it has a word such as "calling".
    pub(crate) mentions_call: bool,
    /// Whether it has a word such as "started", and one such as "finished".
    pub(crate) mentions_sides: [bool; 2],
}

/// What tells the sender of a request: its address, its connection and its user agent.
pub(crate) type ClientMarks = [Option<Token>; 3];

/// A number that may be a duration.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LoggedNumber {
    /// Its key, or the word before it and its position.
    pub(crate) slot: Token,
    pub(crate) value: f64,
    /// The unit that stands behind it, in milliseconds.
    pub(crate) unit_ms: Option<f64>,
    /// Whether its key or the word before it speaks of time.
    pub(crate) is_named: bool,
}

/// FNV-1a, which is the same on every machine.
pub(crate) fn token(text: &str) -> Token {
    let step = |hash: Token, byte: u8| {
        (hash ^ Token::from(byte.to_ascii_lowercase())).wrapping_mul(0x100_0000_01b3)
    };
    text.bytes().fold(0xcbf2_9ce4_8422_2325, step)
}

/// The hash of a list of tokens.
pub(crate) fn joined(tokens: impl IntoIterator<Item = Token>) -> Token {
    let step = |hash: Token, next: Token| {
        let mixed = (hash.rotate_left(23) ^ next).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        mixed ^ (mixed >> 32)
    };
    tokens.into_iter().fold(0x2545_f491_4f6c_dd1d, step)
}

impl LineText {
    pub(crate) fn read(log: &Log) -> Arc<LineText> {
        let mut reader = TextReader::default();
        let own = log.common.attributes.iter().filter(|(key, _)| !is_added_by_reader(key));
        for (key, value) in own.take(ATTRIBUTES_MAX) {
            reader.read_attribute(key, value);
        }
        reader.read_message(&log.message().unwrap_or_default());
        Arc::new(reader.finish())
    }

    /// The path of its request, without the query.
    pub(crate) fn path(&self) -> Option<&str> {
        self.target.as_deref()?.split('?').next()
    }
}

fn is_added_by_reader(key: &str) -> bool {
    key.starts_with("log.") || key.starts_with("needle.")
}

#[derive(Default)]
struct TextReader {
    line: LineText,
    keys: Vec<Token>,
    address: Option<IpAddr>,
    port: Option<u16>,
    /// Whether the message is read, and has had no request so far.
    is_at_start: bool,
}

impl TextReader {
    fn read_attribute(&mut self, key: &str, value: &Value) {
        self.keys.push(token(key.split('.').next().unwrap_or(key)));
        let text = match value {
            Value::String(text) => shortened(text).into(),
            Value::Int(_) | Value::Double(_) | Value::Array(_) => {
                std::borrow::Cow::<str>::Owned(shortened(&value.text()).to_owned())
            }
            _ => return,
        };
        let status = text.parse().ok().filter(|code| (100..600).contains(code));
        let lower_key = key.to_ascii_lowercase();
        let is_about = |words: &[&str]| words.iter().any(|word| lower_key.contains(word));

        if status.is_some() && STATUS.has(key) {
            self.line.status = status;
        } else if OUTCOME.has(key) {
            self.line.status.get_or_insert(200);
        } else if let Some(method) = method_in(&text).filter(|_| METHOD.has(key)) {
            self.line.method = Some(method);
        } else if REQUEST_LINE.has(key) || PATH.has(key) || URL.has(key) {
            text.split(' ').for_each(|part| _ = self.read_request(part, true));
        } else if is_about(&["agent"]) {
            self.line.client[2] = Some(token(&text));
        } else if is_about(&["refer", "origin", "forward", "host", "stack", "pid", "thread"]) {
            // These are about the first client, or about the writer itself.
        } else if is_about(&["port"]) && is_about(&["remote", "client", "peer"]) {
            self.port = text.parse().ok();
        } else if !is_about(&["upstream", "server", "local"]) && self.read_address(&text) {
        } else if !self.read_number(token(key), &text, None, is_about(&DURATION_WORDS), false) {
            if is_about(&SUBJECT_WORDS) && !has_digit(&text) {
                self.line.subject = joined([self.line.subject, token(&text)]);
            }
            self.line.mentions_queue |= is_about(&QUEUE_WORDS[..4]);
            for part in parts(&text) {
                if !(part.contains("://") && self.read_request(part, false)) {
                    self.read_name_or_value(part);
                }
            }
        }
    }

    fn read_message(&mut self, message: &str) {
        let message = shortened(message);
        let lower = message.to_ascii_lowercase();
        let has_one = |words: &[&str]| words.iter().any(|word| lower.contains(word));
        self.line.mentions_queue |= has_one(&QUEUE_WORDS);
        self.line.mentions_call = has_one(&CALL_WORDS);
        self.line.mentions_sides = [has_one(&START_WORDS), has_one(&END_WORDS)];

        let all = Vec::from_iter(parts(message));
        let plain = parts(message.split(['"', '{']).next().unwrap_or_default()).count();
        let (mut before, mut numbers, mut has_ended) = ("", 0, false);
        self.is_at_start = true;
        for (at, part) in all.iter().copied().enumerate() {
            // Some loggers write the method in lower case.
            let precedes_path = all.get(at + 1).is_some_and(|next| next.starts_with('/'));
            let upper = precedes_path
                .then(|| part.to_ascii_uppercase())
                .filter(|it| method_in(it).is_some());
            let is_request = self.read_request(upper.as_deref().unwrap_or(part), false);
            self.is_at_start &= !is_request;
            let bare = part.trim_end_matches([':', '.', '!', '?']);
            let is_word =
                is_arrow(part) || bare.chars().any(char::is_alphabetic) && !has_digit(bare);

            // What follows a quote, a request or a status varies: `OK`, `Not Found`, a user agent.
            has_ended |= at >= plain || is_request || !is_word && self.line.status.is_some();
            if is_request || self.read_address(bare) {
                continue;
            }
            if is_word {
                if !has_ended && self.line.words.len() < WORDS_MAX {
                    self.line.words.push(token(bare));
                }
                (before, numbers) = (bare, 0);
                self.read_name_or_value(bare);
                continue;
            }

            let has_request = self.line.method.is_some() && self.line.target.is_some();
            let status = bare.parse().ok().filter(|code| has_request && (100..600).contains(code));
            if status.is_some() && self.line.status.is_none_or(|known| Some(known) == status) {
                self.line.status = status;
                continue;
            }

            // The last number of an access line is its duration in many formats.
            numbers += 1;
            let is_last = at + 1 == all.len() && self.line.status.is_some();
            let slot = if is_last { 0 } else { joined([token(before), numbers]) };
            let is_named = DURATION_WORDS.iter().any(|it| before.to_lowercase().contains(it));
            if !self.read_number(slot, bare, all.get(at + 1).copied(), is_named, is_last) {
                self.read_name_or_value(bare);
            }
        }
    }

    /// Reads a method, a path or a URL. The first path counts. Returns whether it was one of these.
    fn read_request(&mut self, part: &str, is_expected: bool) -> bool {
        if let Some(method) = method_in(part) {
            self.line.method.get_or_insert(method);
            return true;
        }
        let host = authority_of(part);
        let target = match part.split_once("://") {
            Some((_, rest)) => rest.find('/').map_or("/", |at| &rest[at..]),
            None => part.trim_end_matches([':', ',']),
        };
        let may_be_file = target.contains('.') || target.len() == 1;
        let is_http = is_expected || host.is_some() || self.line.method.is_some();
        if !target.starts_with('/') || may_be_file && !is_http {
            return false;
        }

        let values = target.split(['/', '?', '&', '=']).filter(|it| it.len() > 2 && has_digit(it));
        self.line.values.extend(values.map(token));

        // A line may have its host, its path and its query in different places.
        let known = self.line.path();
        let is_more_exact = match known {
            Some("/") => self.line.host.is_some() && host.is_none(),
            Some(path) => target.strip_prefix(path).is_some_and(|rest| rest.starts_with('?')),
            None => true,
        };
        if known.is_none() || !is_expected && target == "/" {
            let host = host.map(|host| host.to_ascii_lowercase().into());
            self.line.host = self.line.host.take().or(host.filter(|_| self.keeps_host()));
        }
        if is_more_exact {
            self.line.target = Some(target.into());
        }
        true
    }

    /// Whether a URL may still give the host. One behind the method and the path is a referrer.
    fn keeps_host(&self) -> bool {
        self.line.target.is_none() || self.is_at_start
    }

    /// Reads an IP address with or without a port. The first one counts.
    fn read_address(&mut self, text: &str) -> bool {
        let text = text.trim_start_matches("::ffff:");
        if !text.starts_with(|first: char| first.is_ascii_digit() || first == ':') {
            return false;
        }
        let with_port = || {
            let (address, port) = text.rsplit_once(':')?;
            Some((address.parse().ok()?, Some(port.parse().ok()?)))
        };
        let found = text.parse().ok().map(|address| (address, None)).or_else(with_port);
        if let Some((address, port)) = found.filter(|_| self.address.is_none()) {
            self.address = Some(address);
            self.port = self.port.or(port);
        }
        found.is_some()
    }

    /// Keeps a number if it may be a duration. `next` may be its unit.
    fn read_number(
        &mut self,
        slot: Token,
        text: &str,
        next: Option<&str>,
        is_named: bool,
        is_expected: bool,
    ) -> bool {
        let end = text.find(|it: char| !it.is_ascii_digit() && it != '.').unwrap_or(text.len());
        let (digits, suffix) = text.split_at(end);
        let Ok(value) = digits.parse::<f64>() else { return false };
        let unit = if suffix.is_empty() { next.unwrap_or_default() } else { suffix.trim_start() };
        let unit = unit.trim_end_matches([':', '.']);
        let unit_ms = UNITS_MS.iter().find(|(name, _)| *name == unit).map(|(_, ms)| *ms);
        let is_plain = suffix.is_empty() && (is_named || is_expected || digits.contains('.'));
        if unit_ms.is_some() || is_plain {
            self.line.numbers.push(LoggedNumber { slot, value, unit_ms, is_named });
        }
        unit_ms.is_some() || is_plain
    }

    fn read_name_or_value(&mut self, part: &str) {
        if !has_digit(part) {
            self.line.names.push(token(part));
        } else if part.len() > 2 {
            self.line.values.push(token(part.trim_start_matches('#')));
        }
    }

    fn finish(mut self) -> LineText {
        let line = &mut self.line;
        for list in [&mut self.keys, &mut line.names, &mut line.values] {
            list.sort_unstable();
            list.dedup();
        }
        let parts = [line.target.is_some(), line.host.is_some(), line.status.is_some()];
        line.shape = joined(self.keys.into_iter().chain(parts.map(Token::from)));

        if let Some(address) = self.address {
            let own = token(&address.to_string());
            // All processes of a machine may call from its own address, but not from one port.
            let is_shared = address == IpAddr::from([127, 0, 0, 1])
                || address.is_ipv6() && address.is_loopback();
            line.client[0] = (!is_shared).then_some(own);
            line.client[1] = self.port.filter(|port| *port > 0).map(|it| joined([own, it.into()]));
        }
        self.line
    }
}

/// The parts of a text between blanks, quotes and brackets. `key=value` has two.
fn parts(text: &str) -> impl Iterator<Item = &str> {
    let is_border = |it: char| it.is_whitespace() || "\"'()[]{},;|".contains(it);
    let pairs = text.split(is_border).flat_map(|part| match part.split_once('=') {
        Some((key, value)) if !key.contains('/') && !is_arrow(part) => [key, value],
        _ => [part, ""],
    });
    pairs.filter(|part| !part.is_empty())
}

fn shortened(text: &str) -> &str {
    &text[..text.floor_char_boundary(TEXT_BYTES_MAX)]
}

fn method_in(text: &str) -> Option<&'static str> {
    METHODS.into_iter().find(|method| *method == text)
}

fn has_digit(text: &str) -> bool {
    text.bytes().any(|byte| byte.is_ascii_digit())
}

/// Whether a part is a sign such as `-->` or `←`, by which loggers tell a start from an end.
fn is_arrow(part: &str) -> bool {
    !part.chars().any(char::is_alphanumeric) && (part.contains(['<', '>']) || !part.is_ascii())
}

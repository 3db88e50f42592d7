//! Tells which lines belong to the record before them. A line is joined only on evidence:
//!
//! - It is indented, or it has the syntax of a stack trace ([`continues`]).
//! - It repeats the head of the record before a line of a stack trace ([`RepeatedHead`]), or
//!   before a part of a message of PostgreSQL ([`detail_of`]).
//! - It repeats the tags of the record before a line of a stack trace ([`Tagged`]).
//! - The records of its source begin with a head, and it has no mark of a record ([`is_own`]).

use super::ruby;
use crate::lines::head::Head;
use crate::lines::head::groups::is_ids;
use crate::lines::head::shape::Token;
use crate::open_records::EarlierPart;
pub(crate) use crate::open_records::{Stage, Tail};
use crate::severity::severity_of_word;

impl Tail {
    /// Of a record whose first line is this one.
    pub(crate) fn of(line: &str) -> Tail {
        let is_indented = is_indented(line) && !is_padded(line) && !is_frame(line.trim_start());
        Tail { is_indented, ..Tail::default() }.after(line)
    }

    /// The same with this line at its end.
    pub(crate) fn after(self, line: &str) -> Tail {
        let begins = opens_trace(line);
        let goes_on = self.is_trace
            && (is_indented(line)
                || is_within_stack(line)
                || is_of_trace(line) && !is_exception(line));
        // Rust writes the reason of a panic on the line below it, and so do some exceptions.
        let takes_next = line.trim_end().ends_with(':')
            && (is_rust_panic(line) || is_exception(line) || line.starts_with("Caused by: "));
        let is_error_named = match begins {
            true => is_goroutine(line) || line.starts_with("#0 "),
            false => self.is_error_named,
        };
        // Node.js prints the properties of an error in brackets behind its last frame.
        let ends_with_frame = is_of_stack(line) || self.stage == Stage::Thrown && is_closing(line);
        Tail {
            is_indented: self.is_indented,
            is_trace: begins || goes_on,
            takes_next,
            is_error_named,
            ends_with_frame,
            ends_with_error: self.is_trace
                && (self.ends_trace(line) && !line.trim_end().ends_with(':')
                    || line.trim_start() == GROUP_END),
            stage: if ends_with_frame { Stage::Thrown } else { self.stage_after(line) },
        }
    }

    /// Returns the stage behind a line that is no frame.
    fn stage_after(self, line: &str) -> Stage {
        let is_of_exception = self.stage == Stage::OpenException
            || self.stage == Stage::Empty && ruby::exception_class(line).is_some();
        if self.stage == Stage::Thrown || is_of_exception && line.ends_with("):") {
            Stage::Thrown
        } else if is_of_exception {
            Stage::OpenException
        } else {
            Stage::Message
        }
    }

    /// Whether a line is inside a stack trace. The first line of a trace is not.
    pub(crate) fn has_inside(self, line: &str) -> bool {
        let has_begun = matches!(self.stage, Stage::OpenException | Stage::Thrown);
        let begins_next = || is_exception(line) || line.starts_with(TRACEBACK);
        is_of_stack(line)
            || (self.is_trace || self.takes_next || has_begun && !begins_next())
                && continues(self, line)
    }

    /// Whether a message goes on with a stack trace of Ruby, although it has a head of its own.
    pub(crate) fn takes_behind_head(self, message: &str) -> bool {
        match self.stage {
            Stage::Empty if ruby::exception_class(message).is_some() => true,
            Stage::Thrown if message.is_empty() => !self.ends_with_frame,
            _ => ruby::is_frame(message),
        }
    }

    pub(crate) fn is_indented(self) -> bool {
        self.is_indented
    }

    pub(crate) fn is_trace(self) -> bool {
        self.is_trace
    }

    /// Whether a line that looks like a level and a message is of a stack trace: `Error: no card`.
    pub(crate) fn takes(self, line: &str) -> bool {
        self.takes_next
            || is_of_trace(line)
            || self.is_trace && (self.ends_trace(line) || is_within_stack(line))
    }

    /// Whether a line names the error behind the frames, as Python does.
    fn ends_trace(self, line: &str) -> bool {
        !self.is_error_named && is_error(line)
    }
}

const TRACEBACK: &str = "Traceback (most recent call last):";
/// The first and the last line of an `ExceptionGroup` (`TracebackException.format` in Python 3.11).
const GROUP_TRACEBACK: &str = "  + Exception Group Traceback (most recent call last):";
const GROUP_END: &str = "+------------------------------------";
const GROUP_START: &str = "  +-+---------------- 1 ";
/// The lines before the traceback of a worker (`_ExceptionWithTraceback` in concurrent.futures, and
/// `ExceptionWithTraceback` in multiprocessing.pool).
const REMOTE_TRACEBACK: [&str; 3] = [
    "concurrent.futures.process._RemoteTraceback:",
    "multiprocessing.pool.RemoteTraceback:",
    "\"\"\"",
];

/// Whether a line opens a stack trace that has lines without indentation.
fn opens_trace(line: &str) -> bool {
    const BEGINS: [&str; 6] =
        ["panic:", "During handling of", "The above exception", "#0 ", "Stack trace:", GROUP_START];
    line.ends_with(TRACEBACK)
        || is_goroutine(line)
        || BEGINS.iter().any(|begin| line.starts_with(begin))
}

/// Whether a text has a stack trace, or the start of one.
pub(crate) fn has_trace(text: &str) -> bool {
    text.lines().any(|line| opens_trace(line) || is_of_stack(line))
}

pub(crate) fn is_indented(line: &str) -> bool {
    line.starts_with([' ', '\t'])
}

/// Whether a line goes on with the record before it, whatever that is: it is indented, or it is of
/// a stack trace.
pub(crate) fn continues(tail: Tail, line: &str) -> bool {
    if is_indented(line) {
        // ` * Running on ...`: an item of a list, as Flask writes its lines.
        return tail.is_trace || is_of_stack(line) || !tail.is_indented && !line.starts_with(" * ");
    }
    tail.takes_next
        || is_of_trace(line)
        || is_closing(line)
        || REMOTE_TRACEBACK.contains(&line.trim_end())
        || ruby::is_frame(line)
        || tail.stage == Stage::Thrown && (line == "Causes:" || is_of_postgresql_error(line))
        || tail.stage == Stage::Empty && ruby::exception_class(line).is_some()
        || tail.stage == Stage::OpenException && Tagged::of(line).is_none()
        || tail.is_trace && (tail.ends_trace(line) || is_within_stack(line) || closes_string(line))
}

/// Whether a line is indented, or has the syntax of a stack trace.
pub(crate) fn continues_any_record(line: &str) -> bool {
    continues(Tail::default(), line)
}

/// Whether a line ends the JSON string that a stack trace stands in: `"} {"request_id":"7f3a"}`.
fn closes_string(line: &str) -> bool {
    matches!(line.as_bytes(), [b'"', b'}' | b']' | b',', ..])
}

/// Whether a line is a part of a stack trace, as it or the following lines show. The name of an
/// exception and its details are one only before a frame.
pub(crate) fn is_in_trace<'l>(line: &str, following: impl Iterator<Item = &'l str>) -> bool {
    const DETAIL_LINES_MAX: usize = 8;
    let has_details = names_error(line);
    let is_own = |it: &str| {
        names_error(it) || it.starts_with(TRACEBACK) || !it.starts_with(char::is_alphabetic)
    };
    let details = following.take(DETAIL_LINES_MAX);
    let mut details =
        details.take_while(|it| is_indented(it) || has_details && !is_own(it)).peekable();

    // A group that was never raised has no traceback above its name.
    let opens_group = line.starts_with(GROUP_START)
        || line.starts_with("  | ") && details.peek().is_some_and(|it| it.starts_with(GROUP_START));

    // A frame of Go is a function, and its file on the next line.
    let is_go_file = |line: &str| line.starts_with('\t') && line.contains(".go:");
    let is_go_frame = is_go_file(line) || details.peek().is_some_and(|next| is_go_file(next));
    let precedes_frame = details.any(is_of_stack);
    let is_sure = is_of_trace(line) && !is_exception(line) || line.ends_with(TRACEBACK);
    let is_sure = is_sure || opens_group || REMOTE_TRACEBACK.contains(&line.trim_end());
    !line.contains('\n') && (is_sure || is_go_frame || precedes_frame)
}

/// Whether a line begins another stack trace: directly below the last line of one, or below a
/// record that is nothing but a trace. Any other one may be quoted in the message of an error.
pub(crate) fn begins_next_trace(first: &str, tail: Tail, line: &str) -> bool {
    let begins = |line: &str| line == TRACEBACK || is_exception(line);
    let is_complete = tail.stage == Stage::Thrown && !tail.is_trace;
    let is_at_end = tail.ends_with_frame || begins(first);
    tail.ends_with_error && matches!(line, TRACEBACK | GROUP_TRACEBACK)
        || is_complete && is_at_end && (begins(line) || names_error(line))
}

/// A line behind tags in brackets, one of which is an id: `[shop] [7f3a9c1e-...] text`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Tagged<'l> {
    pub(crate) id: &'l str,
    pub(crate) text: &'l str,
}

impl<'l> Tagged<'l> {
    pub(crate) fn of(line: &'l str) -> Option<Tagged<'l>> {
        let mut id = None;
        let mut text = line;
        while let Some((tag, rest)) = text.strip_prefix('[').and_then(|it| it.split_once(']')) {
            let is_id = !tag.contains(' ') && tag.contains(char::is_alphanumeric) && is_ids(tag);
            id = id.or(is_id.then_some(tag));
            text = rest.strip_prefix(' ').unwrap_or(rest);
        }
        Some(Tagged { id: id?, text: text.trim_end() })
    }

    /// Whether it goes on with the stack trace of a record that has its id.
    pub(crate) fn continues(self, tail: Tail) -> bool {
        let text = self.text;
        let is_exception = || ruby::exception_class(text).is_some();
        match tail.stage {
            Stage::Empty => is_exception() || is_of_trace(text),
            Stage::Message | Stage::Complete => is_of_stack(text),
            Stage::OpenException | Stage::Thrown => {
                text.is_empty() || is_exception() || ruby::is_place(text) || tail.has_inside(text)
            }
        }
    }
}

/// Returns the message of a line without its tags, if one of them is an id. That may end the head.
pub(crate) fn untagged(line: &str, head_bytes: usize) -> &str {
    let (head, message) = line.split_at(head_bytes);
    if !message.starts_with('[') {
        return message;
    }
    let with_last_tag = || Tagged::of(&line[head.rfind('[')?..]);
    let tagged = Tagged::of(message).or_else(with_last_tag);
    tagged.map(|it| it.text).filter(|text| text.len() < message.len()).unwrap_or(message)
}

/// Whether a line is a frame of a stack trace.
pub(crate) fn is_of_stack(line: &str) -> bool {
    let text = line.trim_start();
    is_frame(text) || ruby::is_frame(text) || text.starts_with("... ") && is_of_trace(text)
}

/// Whether the blanks before a line fill the column of its level, as `%5p` and `%(levelname)8s` do.
pub(crate) fn is_padded(line: &str) -> bool {
    const COLUMN_MAX: usize = 9;
    let text = line.trim_start_matches(' ');
    let letters = text.bytes().take_while(u8::is_ascii_uppercase).count();
    line.len() - text.len() + letters <= COLUMN_MAX
        && letters > 2
        && !text[letters..].starts_with(|c: char| c.is_alphanumeric() || matches!(c, '_' | '('))
        && severity_of_word(&text[..letters]).is_some()
}

/// Whether a line without a time has a mark of a record: a level, or what a runtime writes of
/// itself. `first` is the first line of the record before it.
pub(crate) fn is_own(line: &str, head: Option<&Head<'_>>, first: &str) -> bool {
    const LAMBDA: [&str; 4] =
        ["START RequestId: ", "END RequestId: ", "REPORT RequestId: ", "INIT_START "];
    // Node.js begins a stack trace with `Error: `, and settings have keys like `log:`.
    let follows_level = || {
        let label = first.split_once(": ").map_or("", |(label, _)| label);
        !label.contains(char::is_uppercase) && severity_of_word(label).is_some()
    };
    let is_level = |word: &str| {
        !word.contains(char::is_lowercase)
            || word != "Error" && follows_level()
            || !["Error", "error", "log", "config", "default", "system", "Note", "audit", "debug"]
                .contains(&word)
            || !line.starts_with(word)
    };
    // A level further right is a cell of a table, or a word of a sentence.
    let head = head.filter(|head| match head.shape.tokens() {
        [Token::Level, ..] => true,
        [Token::Group, Token::Level, ..] if line.starts_with('[') => true,
        _ => head.is_of_layout,
    });
    head.and_then(|head| head.level.as_ref()).is_some_and(|level| is_level(&level.text))
        || LAMBDA.iter().any(|begin| line.starts_with(begin))
        || line.starts_with("panic: ")
        || line.starts_with("fatal error: ")
        || line.starts_with("Exception in thread \"")
        || line.starts_with("Unhandled exception. ")
        || is_rust_panic(line)
        || begins_with_id(line)
        || has_other_tag(first, line)
}

/// Whether a message is the first of the two lines that `java.util.logging` writes: a class and a
/// method. The level and the message follow on the next line.
pub(crate) fn announces_level(message: &str, next: &str) -> bool {
    let mut words = message.split(' ');
    let is_name = |name: &str| is_path(name.trim_matches(['<', '>']));
    let has_level = next.split_once(": ").is_some_and(|(word, _)| {
        !word.contains(char::is_lowercase) && severity_of_word(word).is_some()
    });
    has_level && words.by_ref().take(2).all(is_name) && words.next().is_none()
}

/// Whether a record of an earlier request is the first of the two lines of `java.util.logging`, and
/// a text is the second.
pub(crate) fn awaits_level(earlier: &EarlierPart, text: &str) -> bool {
    earlier.level.is_empty() && announces_level(&earlier.text, text)
}

/// `[7f3a9c1e-...] Processing by CartController#show`: Rails writes the time only into the first
/// line of a request, and between its lines stand those of others.
fn begins_with_id(line: &str) -> bool {
    let group = line.strip_prefix('[').and_then(|rest| rest.split_once("] "));
    group.is_some_and(|(id, _)| !id.contains(' ') && is_ids(id))
}

/// `thread 'main' panicked at src/main.rs:3:5:`
pub(crate) fn is_rust_panic(line: &str) -> bool {
    line.starts_with("thread '") && line.contains(" panicked at ")
}

/// `[api] text` behind `[web] text`: the lines of other processes.
fn has_other_tag(first: &str, line: &str) -> bool {
    fn tag(text: &str) -> Option<&str> {
        const TAG_BYTES_MAX: usize = 34;
        let text = text.strip_prefix('[')?;
        let (tag, _) = text[..text.floor_char_boundary(TAG_BYTES_MAX)].split_once("] ")?;
        let is_name = tag.starts_with(|c: char| c.is_ascii_lowercase())
            && tag.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_'));
        is_name.then_some(tag)
    }
    tag(line).is_some_and(|it| tag(first).is_some_and(|own| it != own))
}

/// `}` and the like, alone on a line.
fn is_closing(line: &str) -> bool {
    let line = line.trim_end();
    !line.is_empty()
        && line.len() <= 3
        && line.bytes().all(|byte| matches!(byte, b'}' | b']' | b')' | b';' | b','))
}

/// Lines that stand in stack traces only.
fn is_of_trace(line: &str) -> bool {
    const BEGINS: [&str; 14] = [
        TRACEBACK,
        "Caused by: ",
        "Suppressed: ",
        "[stacktrace]",
        "[previous exception]",
        "Stack trace:",
        "stack backtrace:",
        "note: run with `RUST_BACKTRACE",
        "--- End of ",
        "During handling of the above exception",
        "The above exception was the direct cause",
        "[signal ",
        // `Exception.format_banner` of Elixir.
        "** (",
        "#0 ",
    ];
    let is_omission =
        || line.starts_with("... ") && (line.ends_with(" more") || line.ends_with(" omitted"));
    line.starts_with(['T', 'C', 'S', '[', 's', 'n', '-', 'D', '#', '*'])
        && BEGINS.iter().any(|begin| line.starts_with(begin))
        || is_omission()
        || is_goroutine(line)
        || is_exception(line)
}

/// `goroutine 7 [running]:`
fn is_goroutine(line: &str) -> bool {
    line.starts_with("goroutine ") && line.ends_with("]:")
}

/// A frame of Java, .NET, Node.js or Python, without its indentation.
fn is_frame(text: &str) -> bool {
    let has_place = |rest: &str| {
        let call = rest.split('(').next().unwrap_or_default();
        rest.contains('(') && call.contains('.') && !call.contains(' ')
            || rest.trim_end_matches(')').rsplit_once(':').is_some_and(|(file, line)| {
                file.contains('/') && !line.is_empty() && line.bytes().all(|b| b.is_ascii_digit())
            })
    };
    // Node.js opens the properties of an error behind its last frame.
    text.strip_prefix("at ").is_some_and(|rest| has_place(rest.trim_end_matches(" {")))
        || text.starts_with("File \"") && text.contains("\", line ")
}

/// The type of the exception whose stack trace a record has. Python names it behind the frames.
/// Java, .NET and Node.js name it before them.
pub(crate) fn exception_type(text: &str) -> Option<&str> {
    memchr::memchr(b'\n', text.as_bytes())?;
    let lines = || text.lines().map(|line| line.trim_start_matches([' ', '\t', '|']));
    let Some(first_frame) = lines().skip(1).position(is_frame).map(|at| at + 1) else {
        return ruby::exception_type(text);
    };
    if text.contains(TRACEBACK) {
        return python_exception_type(text);
    }
    let words = lines().take(first_frame).flat_map(|line| line.split(' '));
    let mut names = words.map(|word| word.strip_suffix(':').unwrap_or(word));
    // `Exception in thread "main" java.lang.Error`
    names.find(|name| is_thrown(name) && is_path(name) && *name != "Exception")
}

/// Returns the first name behind the frames of the last traceback that has one. Further lines of
/// its message may look like a name, too.
fn python_exception_type(text: &str) -> Option<&str> {
    let mut name = None;
    let mut is_behind_frame = false;
    for line in text.lines() {
        // The lines of a group have a bar. Those of its members are indented further.
        let line = line.strip_prefix("  | ").unwrap_or(line);
        if is_frame(line.trim_start()) {
            is_behind_frame = true;
        } else if is_behind_frame && is_error(line) && line.contains(char::is_uppercase) {
            name = line.split(':').next();
            is_behind_frame = false;
        }
    }
    name
}

fn is_thrown(name: &str) -> bool {
    ["Exception", "Error", "Throwable"].iter().any(|end| name.ends_with(end))
}

/// Whether a line is like the first of a stack trace of Node.js: `TypeError: no x`, or with a code
/// `TypeError [ERR_INVALID_URL]: no x`.
pub(crate) fn names_error(line: &str) -> bool {
    let label = line.split(':').next().unwrap_or_default();
    let before_code = label.strip_suffix(']').and_then(|it| it.split_once(" ["));
    let name = before_code.map_or(label, |(name, _)| name);
    let has_end = line.len() == label.len() || line[label.len()..].starts_with(": ");
    is_thrown(name) && is_path(name) && has_end
}

/// `java.lang.IllegalStateException: no`
fn is_exception(line: &str) -> bool {
    let name = line.split([':', ' ']).next().unwrap_or_default();
    is_thrown(name) && name.contains('.') && is_path(name)
}

fn is_path(name: &str) -> bool {
    name.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'_' | b'$'))
}

/// The error at the end of Python's trace: `shop.pay.Declined: 51`.
fn is_error(line: &str) -> bool {
    let name = line.split(':').next().unwrap_or_default();
    is_path(name) && (line.len() == name.len() || line[name.len()..].starts_with(": "))
}

/// The frames of Go and PHP, which are not indented.
fn is_within_stack(line: &str) -> bool {
    let is_call = line.trim_end().ends_with(')')
        && line.find('(').is_some_and(|at| !line[..at].contains([' ', ':']));
    let is_numbered =
        line.strip_prefix('#').and_then(|rest| rest.split_once(' ')).is_some_and(|(number, _)| {
            !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit())
        });
    is_call
        || is_numbered
        || ["exit status ", "main.", "created by "].iter().any(|it| line.starts_with(it))
}

/// A stack trace that a logger writes line by line, each behind the head of the first. Equal heads
/// alone join nothing: a busy program writes many records within one tick of its clock.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct RepeatedHead {
    /// Once the trace has begun: the blanks that stand before every message, as the padding of a
    /// column. Only more of them are an indentation.
    padding: Option<usize>,
}

impl RepeatedHead {
    /// Of a record whose first line has this behind its head.
    pub(crate) fn of(message: &str) -> RepeatedHead {
        let (padding, text) = split_message(message);
        RepeatedHead { padding: (text == TRACEBACK).then_some(padding) }
    }

    /// Takes what stands behind the head of a line. Returns it, if it is a line of the trace.
    pub(crate) fn next<'m>(&mut self, tail: Tail, message: &'m str) -> Option<&'m str> {
        let (blanks, text) = split_message(message);
        let is_frame =
            || is_frame(text) && message[..message.len() - text.len()].ends_with(['\t', ' ']);
        let is_of_it = match self.padding {
            None => text == TRACEBACK || blanks > 1 && is_frame(),
            Some(padding) => {
                blanks > padding
                    || text.is_empty()
                    || is_of_trace(text)
                    || is_frame()
                    || tail.is_trace && is_error(text)
            }
        };
        if is_of_it && self.padding.is_none() {
            self.padding = Some(if text == TRACEBACK { blanks } else { usize::MAX });
        }
        let indentation =
            blanks.saturating_sub(self.padding.filter(|it| *it <= blanks).unwrap_or(1));
        is_of_it.then(|| &message[message.len() - text.len() - indentation..])
    }
}

/// Whether a text is a further part of a message of PostgreSQL: `DETAIL:  Key exists.`
fn is_detail(text: &str) -> bool {
    const PARTS: [&str; 7] =
        ["DETAIL", "HINT", "QUERY", "CONTEXT", "LOCATION", "BACKTRACE", "STATEMENT"];
    PARTS.iter().any(|name| text.strip_prefix(name).is_some_and(|rest| rest.starts_with(":  ")))
}

/// Whether a line goes on with an error of PostgreSQL in the message of an exception
/// (`pqBuildErrorMessage3` and `reportErrorPosition` in libpq's fe-protocol3.c).
fn is_of_postgresql_error(line: &str) -> bool {
    let position = line.strip_prefix("LINE ").and_then(|rest| rest.split_once(": "));
    is_detail(line) || position.is_some_and(|(number, _)| number.parse::<u32>().is_ok())
}

/// The further parts of a message of PostgreSQL, each behind the prefix of the first line
/// (`send_message_to_server_log` in its elog.c). Returns the part, if `line` has one.
pub(crate) fn detail_of<'l>(first: &str, line: &'l str) -> Option<&'l str> {
    const PREFIX_BYTES_MAX: usize = 256;
    let same = first.bytes().zip(line.bytes()).take(PREFIX_BYTES_MAX).take_while(|(a, b)| a == b);
    // `LOG` and `LOCATION` begin alike.
    let prefix = line.get(..same.count())?.trim_end_matches(|c: char| c.is_ascii_uppercase());
    let part = &line[prefix.len()..];
    let level =
        || first[prefix.len()..].split_once(":  ").and_then(|(word, _)| severity_of_word(word));
    (is_detail(part) && level().is_some()).then_some(part)
}

/// Whether [`RepeatedHead`] might join a line that has this behind its head.
pub(crate) fn may_be_of_trace(tail: Tail, message: &str) -> bool {
    let (blanks, text) = split_message(message);
    text.is_empty()
        || is_frame(text)
        || is_of_trace(text)
        || is_error(text)
        || blanks > 1 && tail.is_trace
}

/// The text behind the separator and the brackets that follow a head, and the blanks before it.
fn split_message(message: &str) -> (usize, &str) {
    // `[instance: ...] Traceback`
    let group = message.trim_start().strip_prefix('[').and_then(|rest| rest.split_once(']'));
    let bare = group.map_or(message, |(_, rest)| rest);
    let bare = bare.trim_start_matches(' ').strip_prefix(['-', ':', '|', ']']).unwrap_or(bare);
    let text = bare.trim_start_matches([' ', '\t']);
    (bare.len() - text.len(), text)
}

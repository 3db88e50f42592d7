//! Extends the heads of a group by one column at a time, while nine in ten of its lines have it.

use super::tokens::{CutLine, cut, shape_of};
use super::{count_distinct, ids, is_share};
use crate::line_formats::Part;
use crate::lines::fields::entry::Level;
use crate::lines::fields::request_text::{is_method, status_code};
use crate::lines::head::layouts::enclosed_length;
use crate::timestamps::TimestampParser;

/// A head grows at most so often.
const STEPS_MAX: usize = 12;
/// The signs that stand between the columns of a head.
const SEPARATORS: [char; 10] = ['-', '#', '*', '>', '~', '»', '—', '–', ':', '|'];

/// What may follow a head.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Step {
    Separator,
    /// The rest of the brackets in which the head ends.
    Closing,
    /// `views 8208 13423517`: the module, the process and the thread, as in Django's manual.
    NameAndThread,
    /// A time in brackets.
    Time,
    /// So many words, and then a level.
    Level(usize),
    /// So many words, the last of which a separator ends.
    Name(usize),
    Brackets,
    BracketsBeforeSeparator,
    /// `[main] traceId=7f3a`, if a separator follows later.
    BracketsBeforePair,
    /// A word with brackets that touch it: `app[7]`.
    IndexedWord,
    /// A word that no sentence begins with: `shop.Cart`, `4711`.
    Code,
    /// `traceId=7f3a`, if a separator follows later.
    Pair,
    /// A word before a JSON object.
    Tag,
}

impl Step {
    /// So many lines must show it. A few messages may begin alike by chance.
    fn lines_min(self) -> usize {
        match self {
            Step::Separator
            | Step::Closing
            | Step::NameAndThread
            | Step::Time
            | Step::Level(0)
            | Step::Name(1)
            | Step::Pair
            | Step::Tag
            | Step::BracketsBeforePair => 2,
            Step::Level(_) | Step::Brackets | Step::BracketsBeforeSeparator | Step::IndexedWord => {
                3
            }
            Step::Name(_) | Step::Code => 5,
        }
    }

    /// The length of what it takes of a text that begins with no blank.
    fn length_in(self, text: &str) -> Option<usize> {
        match self {
            Step::Separator => separator(text),
            Step::Closing => Some(enclosed_length(text, b'[')? + 1),
            Step::NameAndThread => behind_words(text, 1, process_and_thread),
            Step::Level(words) => behind_words(text, words, level),
            Step::Name(words) => behind_words(text, words - 1, name),
            Step::Brackets | Step::Time => brackets(text),
            Step::BracketsBeforeSeparator => {
                brackets(text).filter(|length| separator(text[*length..].trim_start()).is_some())
            }
            Step::BracketsBeforePair => {
                brackets(text).filter(|at| Step::Pair.length_in(text[*at..].trim_start()).is_some())
            }
            Step::IndexedWord => {
                let word = word(text)?;
                let length = word.len() + brackets(&text[word.len()..])?;
                text[word.len()..].starts_with('[').then_some(length)
            }
            Step::Code => code(text),
            Step::Pair => {
                let pair =
                    text.split(' ').next().filter(|it| it.find('=').is_some_and(|at| at > 0))?;
                let later = text[pair.len()..].split(' ').take(6);
                later.into_iter().any(|it| it.ends_with(':') || it == "-").then_some(pair.len())
            }
            Step::Tag => text.split_once(" {\"").map(|(tag, _)| tag.len()).filter(|length| {
                word(text).is_some_and(|word| word.len() == *length && word.contains(['/', '.']))
            }),
        }
    }
}

/// Extends the heads of some lines that have one shape. Returns each shorter head that some lines
/// stay with, and at last the longest.
pub(super) fn grow<'t>(
    mut lines: Vec<CutLine<'t>>,
    times: &TimestampParser<'_>,
) -> Vec<Vec<CutLine<'t>>> {
    let mut all = Vec::new();
    for _ in 0..STEPS_MAX {
        let mut steps = next_steps(&lines, times).into_iter();
        let Some((step, lengths)) = steps.find_map(|step| Some((step, vote(step, &lines)?))) else {
            break;
        };
        let mut shorter = Vec::new();
        for (mut line, length) in std::mem::take(&mut lines).into_iter().zip(lengths) {
            let Some(length) = length else {
                shorter.push(line);
                continue;
            };
            line.extend(length);
            let is_column = |part: &&mut Part| matches!(part, Part::Column { .. });
            let last = line.tokens.iter_mut().map(|token| &mut token.part).rfind(is_column);
            match (step, last) {
                (Step::Level(_), Some(last)) => *last = Part::Level,
                (Step::Time, Some(last)) => *last = Part::Time,
                _ => {}
            }
            lines.push(line);
        }
        all.extend(Some(shorter).filter(|shorter| shorter.len() > 1));
    }

    // Only the lines of requests have an id.
    let with_id = |line: &CutLine<'t>| {
        let text = line.rest().trim_start_matches(' ');
        let length = brackets(text).filter(|it| ids::id_within(&text[1..it - 1]).is_some())?;
        let mut line = line.clone();
        line.extend(line.rest().len() - text.len() + length);
        Some(line)
    };
    let mut of_requests = Vec::from_iter(lines.iter().filter_map(with_id));
    let shape = of_requests.first().map(|line| shape_of(&line.tokens));
    of_requests.retain(|line| shape == Some(shape_of(&line.tokens)));
    all.extend(Some(of_requests).filter(|lines| !lines.is_empty()));
    all.push(lines);
    all
}

/// What may follow, the surest first.
fn next_steps(lines: &[CutLine<'_>], times: &TimestampParser<'_>) -> Vec<Step> {
    let most = |test: &dyn Fn(&str) -> bool| is_share(50, lines, |it| test(it.rest().trim_start()));
    let mut steps = vec![Step::Separator];
    let is_time = |rest: &str| {
        brackets(rest).is_some_and(|length| times.end_of_time(&rest[1..]) == Some(length - 2))
    };
    steps.extend((!lines[0].has(&Part::Time) && most(&is_time)).then_some(Step::Time));
    let count = |sign: &str| lines[0].tokens.iter().filter(|token| token.value == sign).count();
    let is_enclosed = count("[") > count("]");
    if most(&|rest| begins_message(rest, times)) && !is_enclosed {
        return steps;
    }
    let has_level = lines[0].has(&Part::Level) || lines[0].tokens.iter().any(is_glog_time);
    if !has_level {
        steps.extend((0..4).map(Step::Level));
    }

    steps.extend(is_enclosed.then_some(Step::Closing));

    // A level and a separator close a head, but for names that have a separator of their own.
    let last = lines[0].tokens.last().map_or("", |token| token.value);
    let is_closed = last.ends_with(SEPARATORS) && !matches!(last, ">")
        || last == "]" && lines[0].tokens.iter().any(is_glog_time);
    if has_level && is_closed {
        steps.extend([Step::Name(1), Step::BracketsBeforeSeparator]);
        steps.extend(
            most(&|rest| rest.ends_with(']') && !rest.contains(' ')).then_some(Step::IndexedWord),
        );
        return steps;
    }
    steps.extend([Step::Brackets, Step::BracketsBeforePair, Step::Tag, Step::Name(1), Step::Pair]);
    steps.extend([Step::IndexedWord, Step::NameAndThread, Step::Code]);
    steps.extend([Step::Name(2), Step::Name(3)]);
    steps
}

fn is_glog_time(token: &super::tokens::Token<'_>) -> bool {
    token.part == Part::Time && matches!(token.value.as_bytes(), [b'A'..=b'Z', b'0'..=b'9', ..])
}

/// Whether a text begins with a time, an object or a request.
fn begins_message(text: &str, times: &TimestampParser<'_>) -> bool {
    let bare = text.trim_start_matches(['[', '"', '(']);
    let first = bare.split([' ', ']', ')']).next().unwrap_or_default();
    text.starts_with("{\"")
        || times.end_of_time(bare).is_some()
        || is_method(first)
        || status_code(first).is_some()
        || is_address(first)
}

/// The length that a step takes of each line, if nine in ten have it in one shape.
fn vote(step: Step, lines: &[CutLine<'_>]) -> Option<Vec<Option<usize>>> {
    let read = |line: &CutLine<'_>| {
        let text = line.rest().trim_start_matches(' ');
        let length = line.rest().len() - text.len() + step.length_in(text)?;
        Some((shape_of(&cut(line.line, line.end..line.end + length, &[])), length))
    };
    (lines.len() >= step.lines_min()).then_some(())?;
    let found = Vec::from_iter(lines.iter().map(read));
    let mut shapes = Vec::from_iter(found.iter().flatten().map(|(shape, _)| shape));
    shapes.sort_unstable();
    let usual = *shapes.get(shapes.len() / 2)?;
    let length = |it: &Option<(String, usize)>| Some(it.as_ref().filter(|it| it.0 == *usual)?.1);
    let lengths = Vec::from_iter(found.iter().map(length));
    is_share(90, &lengths, Option::is_some).then_some(())?;

    // If all messages come from one statement, their first words are alike too.
    let parts =
        lines.iter().zip(&lengths).filter_map(|(line, it)| Some(line.rest().split_at((*it)?)));
    let (taken, messages): (Vec<_>, Vec<_>) = parts.unzip();
    let first_word = |text: &&str| {
        let word = text.split_whitespace().next().unwrap_or_default();
        if is_method(word) { "GET".to_owned() } else { word.replace(char::is_numeric, "") }
    };
    let is_plain = taken
        .iter()
        .all(|it| !it.trim_end_matches(SEPARATORS).contains(['.', '_', '/', '=', '[', '(', '<']));
    let is_varied = match step {
        Step::Level(_) | Step::Tag | Step::Pair | Step::Closing | Step::NameAndThread => true,
        Step::Separator => count_distinct(lines.iter().map(|line| line.line)) > 1,
        _ if count_distinct(&taken) > 1 && step.lines_min() < 5 => true,
        Step::Name(1) if !is_plain && taken.iter().all(|it| it.ends_with(" :")) => true,
        _ if is_plain => count_distinct(messages.iter().map(first_word)) > 1,
        _ => {
            count_distinct(&messages) > 1
                || lines.len() < 5 && count_distinct(lines.iter().map(|it| it.line)) > 1
        }
    };
    let has_messages = is_share(50, &messages, |it| !it.trim().is_empty())
        || step == Step::IndexedWord
        || step == Step::Separator;
    (is_varied && has_messages).then_some(lengths)
}

fn separator(text: &str) -> Option<usize> {
    if text.starts_with([']', ')', '|', '\t']) {
        return Some(1);
    }
    let rest = text.trim_start_matches(SEPARATORS);
    (rest.len() < text.len() && (rest.is_empty() || rest.starts_with(' ')))
        .then_some(text.len() - rest.len())
}

fn brackets(text: &str) -> Option<usize> {
    let opening = text.bytes().next().filter(|byte| b"[(<".contains(byte))?;
    Some(enclosed_length(&text[1..], opening)? + 2)
}

/// The word that a text begins with, without the colon behind it.
fn word(text: &str) -> Option<&str> {
    let word =
        text.split([' ', '\t', '|', '[', ']', '(', ')', '"', '{']).next()?.trim_end_matches(':');
    (word.contains(char::is_alphanumeric) && !is_address(word) && !is_method(word)).then_some(word)
}

fn is_address(word: &str) -> bool {
    word.parse::<std::net::IpAddr>().is_ok() || word.parse::<std::net::SocketAddr>().is_ok()
}

fn behind_words(text: &str, count: usize, last: fn(&str) -> Option<usize>) -> Option<usize> {
    let mut rest = text;
    for _ in 0..count {
        let length = word(rest)?.len();
        let length = length + brackets(&rest[length..]).unwrap_or(0);
        rest = rest[length..].strip_prefix(' ')?.trim_start_matches(' ');
    }
    Some(text.len() - rest.len() + last(rest)?)
}

fn level(text: &str) -> Option<usize> {
    if let Some(length) = brackets(text) {
        return Level::of_column(text[1..length - 1].trim()).map(|_| length);
    }
    let word = word(text).filter(|word| word.len() > 1 && Level::of_column(word).is_some())?;
    let is_marked =
        !word.contains(char::is_lowercase) || separator(text[word.len()..].trim_start()).is_some();
    is_marked.then_some(word.len())
}

/// A word with the separator behind it. `Request: ` and `RequestId: ` begin a message.
fn name(text: &str) -> Option<usize> {
    let word = word(text)?;
    let behind = text[word.len()..].trim_start_matches(' ');
    let length = separator(behind).filter(|_| !behind.starts_with([']', ')', '#', '*']))?;
    let noun = word.trim_end_matches("Id").trim_end_matches("ID");
    let is_label = text[word.len()..].starts_with(':')
        && word.starts_with(char::is_uppercase)
        && (noun.chars().skip(1).all(char::is_lowercase) || !noun.contains(char::is_lowercase));
    // `path:/cart|method:GET`
    let is_pair = word.replace("::", "").contains(':') && text[word.len()..].starts_with('|');
    (!is_label && !is_pair).then_some(text.len() - behind.len() + length)
}

fn process_and_thread(text: &str) -> Option<usize> {
    const THREAD_DIGITS_MIN: usize = 4;
    let mut numbers = text.split(' ').take_while(|word| word.parse::<u64>().is_ok());
    let (process, thread) = (numbers.next()?, numbers.next()?);
    (thread.len() >= THREAD_DIGITS_MIN).then_some(process.len() + 1 + thread.len())
}

fn code(text: &str) -> Option<usize> {
    // The name of a stream of AWS Lambda has brackets within it.
    let word = text.split([' ', '\t', '|']).next()?.trim_end_matches(':');
    let is_inner = |at: usize| {
        word[..at].ends_with(char::is_alphanumeric)
            && word[at..]
                .trim_start_matches(['.', ':', '/'])
                .starts_with(|c: char| c.is_alphabetic() || c == '[')
    };
    let is_path =
        word.match_indices(['.', ':', '/']).any(|(at, _)| is_inner(at)) && !word.contains("://");
    let is_number = word.bytes().all(|byte| byte.is_ascii_digit()) && !word.is_empty();
    let is_code = is_path && !word.contains(['=', '"', '\'', '{'])
        || is_number
        || ids::id_within(word).is_some();
    let is_path_of_request = word.starts_with('/') && !word.contains('.');
    (is_code && !is_path_of_request && !is_address(word)).then_some(word.len())
}

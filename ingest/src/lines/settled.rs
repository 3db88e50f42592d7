//! Settles the form of a source from its lines.
//!
//! A *source* is one writer: a file, a stream of a container, a process of syslog. Before the lines
//! of a source are read, each of the next ones *votes* with what it suggests alone. What most of
//! them have in common is the *settled form*. It says where the head of a line ends, and whether a
//! line without a head is a part of a record. Only the lines of one request vote, so that a request
//! gives the same records wherever and whenever it is read.

use needle_storage::model::Severity;

use super::entry::stated_service;
use super::{head, message};
use crate::decode::DecodeBudget;
use crate::timestamps::TimestampParser;

/// So many heads settle a form.
const HEADS_MAX: usize = 32;
/// So many lines vote at most.
const VOTES_MAX: usize = 256;
/// So many messages tell what the fields behind them are.
const MESSAGE_VOTES_MAX: usize = 8;

/// The kind of a word in a head.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Token {
    #[default]
    Time,
    Level,
    Group,
    Number,
    Name,
    Place,
    Process,
}

/// The kinds of the words of a head, in order.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Shape {
    tokens: [Token; 16],
    length: u8,
}

impl Shape {
    pub(super) fn push(&mut self, token: Token) {
        if let Some(slot) = self.tokens.get_mut(usize::from(self.length)) {
            *slot = token;
            self.length += 1;
        }
    }

    pub(super) fn tokens(&self) -> &[Token] {
        &self.tokens[..usize::from(self.length)]
    }

    /// `INFO:shop.cart:`
    pub(super) fn has_level_and_logger(&self) -> bool {
        self.tokens().starts_with(&[Token::Level, Token::Name])
    }

    /// The tokens up to and with the first of this kind.
    fn up_to(&self, kind: Token) -> Option<&[Token]> {
        self.tokens().iter().position(|token| *token == kind).map(|at| &self.tokens[..=at])
    }
}

/// The head that most lines of a source begin with.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct HeadForm {
    shape: Shape,
    /// How many lines have voted for it.
    votes: usize,
    /// Whether most heads end where it ends.
    is_closed: bool,
}

impl HeadForm {
    /// The longest start that more than half of the heads have.
    fn of(heads: &[Shape]) -> HeadForm {
        let mut form = HeadForm::default();
        loop {
            let start = form.shape.tokens();
            let next = |head: &Shape| head.tokens().strip_prefix(start)?.first().copied();
            let votes = |token| heads.iter().filter(|head| next(head) == Some(token)).count();
            let mut candidates = heads.iter().filter_map(next).map(|token| (token, votes(token)));
            let Some((token, votes)) = candidates.find(|(_, votes)| 2 * votes > heads.len()) else {
                let equal = heads.iter().filter(|head| head.tokens() == start).count();
                return HeadForm { is_closed: equal >= 3 && 5 * equal >= 3 * heads.len(), ..form };
            };
            form.shape.push(token);
            form.votes = votes;
        }
    }

    /// Whether the message begins behind these words. A few lines do not show that: one of them may
    /// be the only one with a logger.
    pub(super) fn ends_with(&self, shape: &Shape) -> bool {
        self.is_closed && self.shape.tokens() == shape.tokens()
    }

    /// Whether the form has these words at its start.
    pub(super) fn begins_with(&self, shape: &Shape) -> bool {
        self.votes >= 2 && self.shape.tokens().starts_with(shape.tokens())
    }

    /// Whether a time behind these words is a part of the message.
    pub(super) fn lacks_time_behind(&self, shape: &Shape) -> bool {
        self.votes >= 2
            && !self.shape.tokens().contains(&Token::Time)
            && shape.tokens().starts_with(self.shape.tokens())
    }

    /// Whether the form has its time where this head has. Two names before a time are a sentence,
    /// however often it is repeated.
    pub(super) fn has_time_as(&self, shape: &Shape) -> bool {
        let is_name = |token: &&Token| **token == Token::Name;
        self.has_as(Token::Time, shape)
            && shape
                .up_to(Token::Time)
                .is_some_and(|start| start.iter().filter(is_name).count() < 2)
    }

    /// Whether the form has a word of this kind where this head has.
    pub(super) fn has_as(&self, kind: Token, shape: &Shape) -> bool {
        self.votes >= 2
            && shape.up_to(kind).is_some_and(|start| self.shape.up_to(kind) == Some(start))
    }

    /// Whether it has a time and a level.
    pub(super) fn is_complete(&self) -> bool {
        [Token::Time, Token::Level].iter().all(|kind| self.shape.tokens().contains(kind))
    }
}

/// The settled form of a source.
#[derive(Debug, Default)]
pub(super) struct SourceForm {
    pub(super) head: HeadForm,
    /// Whether its records begin with a time.
    pub(super) is_timed: bool,
    /// Whether they begin with a time, or with a level and a logger. Then a line without a head is
    /// a part of a record.
    pub(super) has_heads: bool,
    /// Whether most of its messages are sentences. Then one that is an object is only quoted.
    pub(super) has_sentences: bool,
    /// The service that the fields behind most messages name.
    pub(super) service: Option<String>,
}

/// What the lines of a source suggest.
#[derive(Debug, Default)]
pub(super) struct Votes {
    lines: usize,
    heads: Vec<Shape>,
    /// Heads with a time that is not in doubt.
    timed: usize,
    /// Whether a head with a time and a level stands before a message that may go on.
    has_long_message: bool,
    /// Lines without a head.
    plain: usize,
    services: Vec<String>,
    /// Messages that are nothing but fields.
    objects: usize,
}

impl Votes {
    /// Whether further lines are needed.
    pub(super) fn is_open(&self) -> bool {
        self.heads.len() < HEADS_MAX && self.lines < VOTES_MAX
    }

    /// Counts a line that is neither blank nor a part of a stack trace.
    pub(super) fn add(
        &mut self,
        text: &str,
        times: &TimestampParser<'_>,
        budget: &mut DecodeBudget,
    ) {
        self.lines += 1;
        if text.starts_with('{') {
            return;
        }
        let head = head::guess(text, times);
        let is_doubtful = head.is_time_doubtful;
        self.plain += usize::from(head.end == 0 || is_doubtful);
        self.timed += usize::from(head.time.is_some() && !is_doubtful);
        let is_trouble = head.level.as_ref().is_some_and(|level| level.severity >= Severity::WARN);
        self.has_long_message |= head.is_complete()
            && (is_trouble || text.trim_end().ends_with([':', ',', '(', '[', '{', '=', '\\']));
        if head.end == 0 {
            return;
        }
        if self.heads.len() < MESSAGE_VOTES_MAX
            && let Ok(Some(tail)) = message::tail(&text[head.end..], budget)
        {
            self.objects += usize::from(tail.is_whole);
            self.services.extend(stated_service(&tail.fields).map(str::to_owned));
        }
        self.heads.push(head.shape);
    }

    /// The form that the votes so far show.
    pub(super) fn form(&self) -> SourceForm {
        /// Where this many records have a time, even a long text without one is a part of one.
        const TIMED_SURE: usize = 8;
        /// With fewer, a record has at most so many lines. A banner before other lines has more.
        const LINES_PER_RECORD_MAX: usize = 12;
        let head = HeadForm::of(&self.heads);
        let has_time = head.has_time_as(&head.shape);
        let timed = if has_time { self.timed.max(head.votes) } else { self.timed };
        let is_timed = timed >= TIMED_SURE
            || (timed >= 2 || self.has_long_message) && self.plain <= LINES_PER_RECORD_MAX * timed;
        let voters = self.heads.len().min(MESSAGE_VOTES_MAX);
        let is_of_most = |name: &&String| {
            let votes = self.services.iter().filter(|other| other == name).count();
            votes >= 2 && 2 * votes > voters
        };
        let has_loggers = head.shape.has_level_and_logger()
            && head.votes >= 3
            && self.plain <= LINES_PER_RECORD_MAX * head.votes;
        SourceForm {
            head,
            is_timed,
            has_heads: is_timed || has_loggers,
            has_sentences: voters >= 2 && 2 * self.objects <= voters,
            service: self.services.iter().find(is_of_most).cloned(),
        }
    }
}

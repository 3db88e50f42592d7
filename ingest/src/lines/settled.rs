//! Defines the settled form of a source.
//!
//! A *source* is one writer: a file, a stream of a container, a process of syslog. Before the lines
//! of a source are read, each of the next ones *votes* with what it suggests alone. What most of
//! them have in common is the *settled form*. It says where the head of a line ends, and whether a
//! line without a head is a part of a record. Only the lines of one request vote, so that a request
//! gives the same records wherever and whenever it is read.

use super::key_choice::KeyVotes;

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
    pub(super) shape: Shape,
    /// How many lines have voted for it.
    pub(super) votes: usize,
    /// Whether most heads end where it ends.
    is_closed: bool,
}

impl HeadForm {
    /// The longest start that more than half of the heads have.
    pub(super) fn of(heads: &[Shape]) -> HeadForm {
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
    pub(super) keys: KeyVotes,
    /// Whether its records begin with a time.
    pub(super) is_timed: bool,
    /// Whether they begin with a time, or with a level and a logger. Then a line without a head is
    /// a part of a record.
    pub(super) has_heads: bool,
    /// Whether most of its messages are sentences. Then one that is an object is only quoted.
    pub(super) has_sentences: bool,
    /// Whether most of its messages are one word, such as the name of a stream, before a record.
    pub(super) has_tags: bool,
    /// Whether the fields behind most messages have a time, as those of winston do.
    pub(super) has_time_behind: bool,
    /// The service that the fields behind most messages name.
    pub(super) service: Option<String>,
}

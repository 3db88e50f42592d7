//! Settles the form of a source: counts what each of its lines suggests alone.

use needle_storage::model::Severity;

use super::entry::{stated_service, stated_time};
use super::key_choice::KeyVotes;
use super::settled::{HeadForm, Shape, SourceForm};
use super::{head, message};
use crate::decode::DecodeBudget;
use crate::timestamps::TimestampParser;

/// So many heads settle a form.
const HEADS_MAX: usize = 32;
/// So many lines vote at most.
const VOTES_MAX: usize = 256;
/// So many messages tell what the fields behind them are.
const MESSAGE_VOTES_MAX: usize = 8;

/// What the lines of a source suggest.
#[derive(Debug, Default)]
pub(super) struct Votes {
    lines: usize,
    heads: Vec<Shape>,
    /// Heads with a time that is not in doubt.
    timed: usize,
    /// Whether a head with a time stands before a message that may go on.
    has_long_message: bool,
    /// Lines without a head.
    plain: usize,
    /// Messages whose fields were looked at, and the services that they name.
    messages: usize,
    services: Vec<String>,
    /// Messages that are nothing but fields.
    objects: usize,
    /// Messages that are one word before a record.
    tagged: usize,
    /// Messages whose fields have a time.
    times: usize,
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
        self.has_long_message |= head.time.is_some() && !is_doubtful && head.end == text.len();
        if self.messages < MESSAGE_VOTES_MAX && (head.end > 0 || text.ends_with('}')) {
            self.messages += 1;
            if let Ok(Some(tail)) = message::tail(&text[head.end..], budget) {
                self.objects += usize::from(tail.is_whole);
                self.tagged += usize::from(tail.is_tagged_record());
                self.times += usize::from(stated_time(&tail.fields).is_some());
                self.services.extend(stated_service(&tail.fields).map(str::to_owned));
            }
        }
        self.heads.extend((head.end > 0).then_some(head.shape));
    }

    /// The form that the votes so far show.
    pub(super) fn form(&self, keys: KeyVotes) -> SourceForm {
        /// Where this many records have a time, even a long text without one is a part of one.
        const TIMED_SURE: usize = 8;
        /// With fewer, a record has at most so many lines. A banner before other lines has more.
        const LINES_PER_RECORD_MAX: usize = 12;
        let head = HeadForm::of(&self.heads);
        let has_time = head.has_time_as(&head.shape);
        let timed = if has_time { self.timed.max(head.votes) } else { self.timed };
        let is_timed = timed >= TIMED_SURE
            || (timed >= 2 || self.has_long_message) && self.plain <= LINES_PER_RECORD_MAX * timed;
        let are_most = |votes: usize| votes >= 2 && 2 * votes > self.messages;
        let is_of_most =
            |name: &&String| are_most(self.services.iter().filter(|other| other == name).count());
        let has_loggers = head.shape.has_level_and_logger()
            && head.votes >= 3
            && self.plain <= LINES_PER_RECORD_MAX * head.votes;
        SourceForm {
            head,
            keys,
            is_timed,
            has_heads: is_timed || has_loggers,
            has_sentences: self.messages >= 2 && 2 * self.objects <= self.messages,
            has_tags: are_most(self.tagged),
            has_time_behind: are_most(self.times),
            service: self.services.iter().find(is_of_most).cloned(),
        }
    }
}

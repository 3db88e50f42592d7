//! Rates the reader's decisions in the replay of an old request, and applies the plan of
//! [`crate::boundaries`] to them.

use super::carrier::source_names;
use super::evidence::Evidence;
use super::gaps::{TRACE_GAP_MAX_NS, is_at_once, is_within};
use super::input::Framing;
use super::input_reader::{Around, Decision, InputReader};
use super::join::{self, Tagged};
use super::open_end::OpenEnd;
use super::unordered::SOURCE_HASHER;
use crate::boundaries::{Boundary, Doubt};
use crate::decode::DecodeError;
use crate::ids::FoundIds;

impl<'t> InputReader<'_, '_, 't> {
    /// Notes how the envelope of a piece is written.
    pub(super) fn review_envelope(&mut self, around: &Around<'_>) {
        let Some(review) = &mut self.request.review else { return };
        let message = self.input.message(around.lines.first.number);
        let names = Vec::from_iter(source_names(&message.entry.fields).map(|it| &it.key));
        let key =
            SOURCE_HASHER.hash_one((self.input.key, around.source, message.origin.key, names));
        let last = review.envelopes.insert(key, around.entry.time);
        review.is_new_envelope =
            last.is_none_or(|last| !is_within(last, around.entry.time, TRACE_GAP_MAX_NS));
    }

    /// Notes a decision, and returns whether a record begins by the plan.
    pub(super) fn review_boundary(
        &mut self,
        around: &Around<'_>,
        begins: bool,
        doubt: Doubt,
    ) -> bool {
        let first = around.lines.first;
        let place = self.place_of(first);
        let Some(review) = &mut self.request.review else { return begins };
        let line = SOURCE_HASHER.hash_one((self.input.key, place, first.start));
        review.boundaries.push(Boundary { line, begins, doubt });
        let is_reversed = review.plan.reverses_doubtful && doubt == Doubt::Strong;
        review.plan.begins.get(&line).copied().unwrap_or(begins != is_reversed)
    }

    /// Whether the plan makes a record of an empty message that the reader leaves out.
    pub(super) fn review_gap(&mut self, around: &Around<'_>) -> bool {
        let Some(review) = &self.request.review else { return false };
        let is_new_envelope = review.is_new_envelope;

        // A message with a stated time may be a record of its own, unless it stands within one.
        let message = self.input.message(around.lines.first.number);
        let is_stated = around.entry.grounds.time == Evidence::Stated && !message.may_be_late;
        let open = self.record_before(around).and_then(|record| record.open);
        let has_heads = around.reading.format.has_heads();
        let is_inside = !is_new_envelope && open.is_some_and(|it| has_heads || it.tail.is_trace());
        let doubt = if is_stated && !is_inside { Doubt::Strong } else { Doubt::Moderate };
        self.input.framing == Framing::Messages && self.review_boundary(around, false, doubt)
    }

    /// Notes the decision about a line of text, and returns that of the plan.
    pub(super) fn review_line<'x>(
        &mut self,
        around: &Around<'t>,
        text: &'x str,
        decision: Decision<'x>,
    ) -> Result<Decision<'x>, DecodeError> {
        let Some(open) = self.record_before(around).and_then(|record| record.open) else {
            return Ok(decision);
        };
        let doubt = match &decision {
            Decision::Begin(parsed) if parsed.is_record() => return Ok(decision),
            _ if around.reading.format.first_line.is_some() => Doubt::Slight,
            Decision::Begin(_) => self.doubt_of_start(around, text, open),
            Decision::Join(_) => self.doubt_of_join(text, open),
        };

        let begins = matches!(decision, Decision::Begin(_));
        match (begins, self.review_boundary(around, begins, doubt)) {
            (true, false) => Ok(Decision::Join(text)),
            (false, true) => {
                self.texts(around.source, &around.reading).parse(text).map(Decision::Begin)
            }
            _ => Ok(decision),
        }
    }

    /// Rates a start. It is in doubt if only the envelope keeps the line from the record before it.
    fn doubt_of_start(&self, around: &Around<'_>, text: &str, open: OpenEnd) -> Doubt {
        let is_near = is_within(open.time, around.entry.time, TRACE_GAP_MAX_NS);
        if !is_near || self.may_follow(around, text, open.tail, open.time) {
            return Doubt::Slight;
        }
        let is_plain = around.reading.format.has_heads()
            && open.plain_lines_left > 0
            && is_at_once(open.time, around.entry.time)
            && !self.names_id(text);
        if is_plain || join::continues(open.tail, text) { Doubt::Strong } else { Doubt::Moderate }
    }

    /// Rates a join. It is in doubt if the line has an envelope or an id of its own.
    fn doubt_of_join(&self, text: &str, open: OpenEnd) -> Doubt {
        let has_own_envelope = self.request.review.as_ref().is_some_and(|it| it.is_new_envelope);
        let has_own_id =
            Tagged::of(text).is_some() || join::closes_string(text) && self.names_id(text);

        if has_own_envelope || has_own_id {
            Doubt::Strong
        } else if join::is_indented(text) || open.tail.takes(text) {
            Doubt::Slight
        } else {
            Doubt::Moderate
        }
    }

    fn names_id(&self, text: &str) -> bool {
        let mut found = FoundIds::default();
        self.request.decoder.ids.text(text, &mut found);
        found.named().next().is_some()
    }
}

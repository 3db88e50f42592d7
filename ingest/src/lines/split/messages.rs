//! Describes a message: what a protocol puts around one line.
//!
//! The service, level and time of the line count before those of the envelope. Exceptions are a
//! time without a zone, and what the protocol calls [`Evidence::Stated`].

use std::borrow::Cow;
use std::cell::LazyCell;
use std::collections::HashSet;
use std::rc::Rc;

use needle_storage::model::UnixNanos;

use crate::lines::envelope::carrier::{self, Carrier};
use crate::lines::envelope::pod_names::PodNames;
use crate::lines::fields::Field;
use crate::lines::fields::entry::{Entry, Level};
use crate::lines::fields::evidence::Evidence;
use crate::lines::fields::keys::{Role, role_of};
use crate::lines::fields::kind::Kind;
use crate::lines::fields::unordered::hash_field;
use crate::lines::rows::Origin;
use crate::lines::rows::sent_log::SentLog;
use crate::severity::Scale;

/// A longer name is no service. Each record has a copy of it.
const SERVICE_BYTES_MAX: usize = 1_024;

/// What is around one line.
#[derive(Clone, Debug, Default)]
pub(crate) struct Message<'t> {
    pub(crate) kind: Kind,
    /// Its place in the request.
    pub(crate) place: usize,
    /// Its size in the request.
    pub(crate) bytes: usize,
    /// The time, level, service and fields of the envelope.
    pub(crate) entry: Entry<'t>,
    pub(crate) origin: Rc<Origin>,
    pub(crate) otlp: Option<Rc<SentLog>>,
    /// The object that has carried the line, if one has.
    pub(crate) carrier: Option<Carrier>,
    /// What the labels of the protocol, or that object and all around it, say about the container.
    pub(crate) known_pod: Option<Box<PodNames<'t>>>,
    /// The outermost such object, as it was sent.
    pub(crate) sent: Option<Cow<'t, str>>,
    /// An object around the line that the application may have written itself.
    pub(crate) whole: Option<Cow<'t, str>>,
    /// Whether the line goes on in the next message.
    pub(crate) is_part: bool,
    /// Whether its time may be that at which a shipper read a file.
    pub(crate) may_be_late: bool,
    /// Whether nothing shows that it is a line of a file or a stream.
    pub(crate) is_event: bool,
}

impl<'t> Message<'t> {
    pub(crate) fn of(kind: Kind, bytes: usize) -> Message<'t> {
        Message { kind, bytes, ..Message::default() }
    }

    /// A copy for a line of this size.
    pub(crate) fn with_bytes(&self, bytes: usize) -> Message<'t> {
        Message { bytes, ..self.clone() }
    }

    pub(crate) fn with_kind(self, kind: Kind) -> Message<'t> {
        Message { kind, ..self }
    }

    /// Sets the time of the envelope. The time 0 is none.
    pub(crate) fn set_time(&mut self, time: Option<UnixNanos>, evidence: Evidence) {
        if let Some(time) = time.filter(|time| time.0 > 0) {
            self.entry.offer_time(time, evidence);
        }
    }

    /// Says that a shipper has read the line from a file.
    pub(crate) fn set_of_file(&mut self) {
        self.may_be_late = true;
    }

    pub(crate) fn offer_service(&mut self, name: &'t str, evidence: Evidence) {
        if (1..=SERVICE_BYTES_MAX).contains(&name.len()) {
            self.entry.offer_service(Cow::Borrowed(name), evidence);
        }
    }

    /// Returns whether the word is a level.
    pub(crate) fn state_level(&mut self, word: &'t str) -> bool {
        Level::of_word(word).is_some_and(|it| self.entry.offer_level(it, Evidence::Stated))
    }

    /// Offers a level on the scale of syslog.
    pub(crate) fn offer_priority(&mut self, priority: i64) {
        if let Some(severity) = Scale::Syslog.severity(priority) {
            self.entry.offer_level(Level::of(severity), Evidence::of_priority(severity));
        }
    }

    /// Keeps those of the fields that only look like a time, such as the tag `ts:5`, and returns
    /// the others.
    pub(crate) fn without_times(&mut self, mut tags: Vec<Field<'t>>) -> Vec<Field<'t>> {
        let is_time = |it: &mut Field<'_>| role_of(&it.key).is_some_and(|it| it.role == Role::Time);
        self.add_fields(tags.extract_if(.., is_time).collect());
        tags
    }

    pub(crate) fn add_fields(&mut self, fields: Vec<Field<'t>>) {
        self.entry.add_fields(fields);
    }

    /// Takes the names of the container from fields that only a shipper writes.
    pub(crate) fn take_pod_labels(&mut self, labels: &[Field<'t>]) {
        self.known_pod = PodNames::of_labels(labels).map(Box::new);
    }

    /// What its envelopes say about the container of its line.
    pub(crate) fn pod(&self) -> Option<PodNames<'t>> {
        let known = self.known_pod.as_deref().cloned();
        if self.carrier.is_some() {
            return known;
        }
        let of_resource = self.origin.pod();
        let mut pod = known.or_else(|| of_resource.map(|_| PodNames::default()));
        PodNames::add(&mut pod, &self.entry.fields, of_resource);
        pod.map(|mut pod| {
            pod.sender = pod.sender.or_else(|| self.entry.sender());
            pod
        })
    }

    /// Adds the next part of its line.
    pub(crate) fn take_part(&mut self, next: Message<'t>) {
        self.bytes += next.bytes;
        self.is_part = next.is_part;
        for (own, next) in [(&mut self.sent, next.sent), (&mut self.whole, next.whole)] {
            if let Some((own, next)) = own.as_mut().zip(next) {
                own.to_mut().extend(["\n", &next]);
            }
        }
    }

    /// Whether a record loses no field but a position if it takes the line of `next`.
    pub(crate) fn covers(&self, next: &Message<'_>) -> bool {
        let own = &self.entry.fields;

        // Only a sender that changes the order of its keys pays for the hashes.
        let hashes = LazyCell::new(|| own.iter().map(hash_field).collect::<HashSet<_>>());
        let has = |(at, field): (usize, &Field<'_>)| {
            own.get(at) == Some(field)
                || carrier::is_position(&field.key)
                || hashes.contains(&hash_field(field))
        };
        next.entry.fields.iter().enumerate().all(has)
            && self.otlp.iter().zip(&next.otlp).all(|(own, next)| own.covers(next))
    }

    pub(crate) fn into_owned(self) -> Message<'static> {
        let owned = |text: Cow<'_, str>| Cow::Owned(text.into_owned());
        Message {
            kind: self.kind,
            place: self.place,
            bytes: self.bytes,
            entry: self.entry.into_owned(),
            origin: self.origin,
            otlp: self.otlp,
            carrier: self.carrier,
            known_pod: self.known_pod.map(|pod| Box::new(pod.into_owned())),
            sent: self.sent.map(owned),
            whole: self.whole.map(owned),
            is_part: self.is_part,
            may_be_late: self.may_be_late,
            is_event: self.is_event,
        }
    }
}

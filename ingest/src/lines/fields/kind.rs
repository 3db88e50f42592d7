//! Lists the kinds of messages.

/// What a protocol sends as a message. That decides what its record keeps as it was sent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Kind {
    /// Any line. A line of text becomes the original.
    #[default]
    Line,
    /// A JSON object. Anything else is rejected.
    Object,
    /// A line behind the header of syslog. Both are the original.
    Syslog,
    /// A line that an object has carried. It is the original.
    Carried,
    /// An entry of Loki, whose client reads it again. It is the original, byte for byte.
    Entry,
    /// The body of a record of OTLP. It stays the body.
    Body,
}

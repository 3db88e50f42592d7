//! Lists the keys under which loggers write a message. Their case does not matter.

/// The keys of a message, by priority.
pub(crate) const MESSAGE_KEYS: &[&str] = &[
    "message",
    "msg",
    "body",
    "log",
    "@message",
    // Serilog: the text, else its template
    "@m",
    "@mt",
    "renderedmessage",
    "formattedmessage",
    "messagetemplate",
    // GELF
    "short_message",
    "textpayload",
    "log_message",
    "logmessage",
    "event.original",
    "line",
    "text",
    "event",
    "description",
    "desc",
    "error.message",
    "err.message",
    "exception.message",
    "request",
    "full_message",
    "eventname",
    "content",
    "msg.text",
    "message.text",
    "error",
    "err",
];

/// Objects that hold the fields of the record itself.
pub(crate) const WRAPPERS: &[&str] = &[
    "@fields",
    "fields",
    "record",
    "jsonpayload",
    "protopayload",
    "attributes",
    "extra",
    "properties",
    "_source",
];

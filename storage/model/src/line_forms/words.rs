//! Defines the words of a form. Shards store them, so none may change its meaning.

pub use crate::field_stats::UNKNOWN_LINE;

/// The first word for a line that begins with a valid JSON object.
pub const JSON_LINE: &str = "json";
/// The first word for a line in which the parser `json` finds labels, and then an error.
pub const BROKEN_JSON_LINE: &str = "broken";
/// The first word for any other line.
pub const TEXT_LINE: &str = "text";

/// The label that says why a line could not be read.
pub const ERROR_LABEL: &str = "__error__";

/// A name of a label with more bytes or digits is [odd](is_odd).
const LABEL_BYTES_MAX: usize = 40;
const LABEL_DIGITS_MAX: usize = 3;

/// A parser whose labels a form describes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LineParser {
    /// `json` without parameters.
    Json,
    /// `logfmt` without parameters and flags.
    Logfmt,
}

/// Where the value of a label is stored, if it is not the text of the attribute with its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LabelSource {
    /// Only the line has it.
    Line,
    /// The attribute is the same number in another spelling.
    Number,
    /// It is the body. No attribute has its name.
    Message,
    /// It is the level as it was sent. No attribute has its name.
    SeverityText,
    /// It is the service. No attribute has its name.
    Service,
}

impl LineParser {
    fn name(self) -> &'static str {
        match self {
            LineParser::Json => "json",
            LineParser::Logfmt => "logfmt",
        }
    }

    /// The word for a line whose form does not list the labels of this parser.
    pub fn unlisted(self) -> &'static str {
        match self {
            LineParser::Json => "json?",
            LineParser::Logfmt => "logfmt?",
        }
    }

    /// The word for a label with a source; none if no form has it.
    pub fn word(self, label: &str, source: LabelSource) -> Option<String> {
        let mut word = String::new();
        self.push_word(&mut word, label, source);
        (source == LabelSource::Line || !is_odd(label)).then_some(word)
    }

    /// Appends the word for a label. All odd labels share one, whatever their source.
    pub(super) fn push_word(self, form: &mut String, label: &str, source: LabelSource) {
        let source = match source {
            _ if is_odd(label) => return form.extend([self.name(), ".*"]),
            LabelSource::Line => "",
            LabelSource::Number => "=number",
            LabelSource::Message => "=message",
            LabelSource::SeverityText => "=severity_text",
            LabelSource::Service => "=service",
        };
        form.extend([self.name(), ".", label, source]);
    }
}

/// Whether a label probably has a value in its name, as `logfmt` makes one of `/orders/17?page=2`.
/// Such names would give each line its own form.
fn is_odd(label: &str) -> bool {
    label.len() > LABEL_BYTES_MAX
        || label.bytes().filter(u8::is_ascii_digit).count() > LABEL_DIGITS_MAX
        || label.as_bytes().windows(2).any(|pair| pair == b"__")
        || label.strip_prefix('_').is_some_and(|rest| rest.contains('_'))
}

//! Recognises what programs write where they have no id. A placeholder that counted as an id would
//! join all requests that lack one.
//!
//! | kind | examples |
//! |---|---|
//! | a template that was not filled | `${requestId}`, `%X{id}`, `{{id}}`, `$request_id`, `<nil>` |
//! | words that say that there is none | `not-set`, `NO_REQUEST_ID`, `unknownTraceId`, `N/A` |
//! | the name of the key | `request-id` |
//! | a filler | `???`, `-1`, `xxxx`, `0000.0000` |

/// Words that say that something is absent.
const ABSENT: [&str; 32] = [
    "no",
    "not",
    "non",
    "none",
    "null",
    "nil",
    "na",
    "nan",
    "void",
    "without",
    "unknown",
    "undefined",
    "undef",
    "unset",
    "unspecified",
    "unassigned",
    "unavailable",
    "uninitialized",
    "missing",
    "absent",
    "empty",
    "blank",
    "default",
    "invalid",
    "ignored",
    "disabled",
    "placeholder",
    "redacted",
    "filtered",
    "tbd",
    "todo",
    "false",
];

/// Words that stand beside those, or that make up the name of a key.
const BESIDE: [&str; 18] = [
    "request",
    "req",
    "correlation",
    "trace",
    "transaction",
    "session",
    "id",
    "x",
    "set",
    "available",
    "applicable",
    "provided",
    "present",
    "found",
    "given",
    "context",
    "value",
    "object",
];

/// No placeholder of words is longer.
const WORDS_BYTES_MAX: usize = 48;

/// Whether the value of an id's key stands for "no id".
pub(super) fn is_placeholder(value: &str) -> bool {
    is_template(value) || is_filler(value) || is_words(value)
}

fn is_template(value: &str) -> bool {
    match value.as_bytes() {
        // nginx and shells; log4j, Envoy, Apache and printf; Ruby; Go and Jinja
        [b'$', b'{' | b'(', ..] | [b'#' | b'{', b'{', ..] => true,
        [b'%', next, ..] if !next.is_ascii_digit() => true,
        // In brackets may also stand an id, such as a GUID of Windows or the id of a mail.
        [b'$' | b'{' | b'<', ..] => !value.bytes().any(|byte| byte.is_ascii_digit()),
        _ => false,
    }
}

fn is_filler(value: &str) -> bool {
    let signs = || value.chars().filter(|c| c.is_alphanumeric()).map(|c| c.to_ascii_lowercase());
    value == "-1"
        || signs().all(|sign| matches!(sign, '0' | 'x'))
        || signs().all(|sign| sign == 'f') && value.len() >= 16
}

fn is_words(value: &str) -> bool {
    if value.len() > WORDS_BYTES_MAX || value.bytes().any(|byte| matches!(byte, b'1'..=b'9')) {
        return false;
    }
    let words = || value.split(|c: char| !c.is_alphabetic()).filter(|word| !word.is_empty());
    // The parts of a random id mix capitals and small letters.
    let is_word = |word: &str| {
        word.chars().skip(1).all(char::is_lowercase) || word.chars().all(char::is_uppercase)
    };
    let is_absent = |word: &str| ABSENT.iter().any(|absent| absent.eq_ignore_ascii_case(word));
    // `req-0` is the first of a counter.
    let has_zero = value.contains('0');
    words().all(is_word) && words().any(is_absent)
        || !has_zero && consists_of_known_words(&words().collect::<String>().to_lowercase())
}

/// `notset`, `norequestid`, `requestid`, `na`
fn consists_of_known_words(letters: &str) -> bool {
    // Bit n: known words make up the first n bytes.
    let mut ends = 1_u128;
    for at in 0..letters.len().min(WORDS_BYTES_MAX) {
        if ends >> at & 1 == 1 {
            let fitting = ABSENT.iter().chain(&BESIDE).filter(|w| letters[at..].starts_with(**w));
            ends = fitting.fold(ends, |ends, word| ends | 1 << (at + word.len()));
        }
    }
    ends >> letters.len() & 1 == 1
}

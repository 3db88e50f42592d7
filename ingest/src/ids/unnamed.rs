//! Decides by the words before a UUID whether it may be a request's: "handling 7f3a..." may be,
//! "volume 7f3a...", "user id 7f3a..." and `order=7f3a...` are other things.

use crate::severity::severity_of_word;

/// Words that say whose id follows.
const REQUESTS: [&str; 9] = [
    "request",
    "req",
    "correlation",
    "requestid",
    "reqid",
    "correlationid",
    "请求",
    "リクエスト",
    "요청",
];

/// Words of a sentence about a request.
const VERBS: [&str; 12] = [
    "for",
    "with",
    "handling",
    "handled",
    "processing",
    "processed",
    "started",
    "starting",
    "finished",
    "completed",
    "serving",
    "served",
];

/// Things that outlast a request. Their name counts also where any other word may be that of a
/// logger: in capitals, or before brackets.
const THINGS: [&str; 14] = [
    "user", "customer", "account", "tenant", "session", "order", "cart", "product", "device",
    "client", "node", "instance", "volume", "file",
];

fn is_one_of(words: &[&str], word: &str) -> bool {
    words.iter().any(|known| known.eq_ignore_ascii_case(word))
}

/// Chinese and Japanese have no blank before a word.
fn names_request(word: &str) -> bool {
    is_one_of(&REQUESTS, word)
        || REQUESTS.iter().any(|known| !known.is_ascii() && word.ends_with(known))
}

/// A text without its last word, and that word. It is empty if the text ends in a sign.
fn last_word(text: &str) -> (&str, &str) {
    let text = text.trim_end();
    let rest = text.trim_end_matches(char::is_alphanumeric);
    (rest, &text[rest.len()..])
}

/// The word that says whose id it is, if the text ends in "id": `user id`, `user_id`, `userId`,
/// `user with id`, `用户ID`.
fn owner_of_id(label: &str) -> Option<&str> {
    let (rest, word) = last_word(label);
    if is_one_of(&["id", "ids", "uuid", "guid"], word) {
        let (rest, owner) = last_word(rest.trim_end_matches(['_', '-', '.']));
        return Some(if is_one_of(&["with", "by"], owner) { last_word(rest).1 } else { owner });
    }
    let stem = ["Id", "Ids", "ID", "id"].iter().find_map(|end| word.strip_suffix(end))?;
    // "paid" and "INVALID" end alike.
    let is_compound = if word.ends_with("id") {
        is_one_of(&THINGS, stem) || !stem.is_ascii()
    } else {
        !stem.ends_with(|c: char| c.is_ascii_uppercase())
    };
    is_compound.then_some(stem)
}

/// Whether a UUID behind this text may be a request's.
pub(super) fn may_be_request(before: &str) -> bool {
    const QUOTES: [char; 8] = ['"', '\'', '\\', '(', '<', '{', '（', '「'];
    let before = before.trim_end_matches(QUOTES);
    let is_bracketed = before.ends_with(['[', '【']);
    let before = before.trim_end_matches(['[', '【']).trim_end();
    let before = before.strip_suffix("=>").map_or(before, |key| &before[..key.len() + 1]);
    let label = before.trim_end_matches(['=', ':', '#', '：', '＝', ' ', '"', '\'', '\\']);
    let signs = &before[label.len()..];
    let is_assigned = signs.contains(['=', ':', '#', '：', '＝']);
    if let Some(owner) = owner_of_id(label) {
        let is_nobody = !owner.contains(char::is_alphabetic) || severity_of_word(owner).is_some();
        return names_request(owner) || !is_assigned && (is_nobody || is_one_of(&VERBS, owner));
    }
    let word = if signs.contains(['"', '\'']) { "" } else { last_word(label).1 };
    if is_bracketed {
        // Loggers put the id in brackets behind their name, or behind a colon.
        let rest = last_word(label).0;
        let is_logger = rest.ends_with(|c: char| !c.is_whitespace())
            || severity_of_word(last_word(rest).1).is_some();
        return !signs.contains(['=', '＝'])
            && (is_assigned || is_logger || !THINGS.contains(&word));
    }
    if is_assigned || before.ends_with(['/', '-', '_', '.', '@']) {
        return false;
    }
    let is_sentence = word.chars().any(|c| c.is_alphabetic() && !c.is_ascii_uppercase());
    names_request(word) || is_one_of(&VERBS, word) || !is_sentence && !is_one_of(&THINGS, word)
}

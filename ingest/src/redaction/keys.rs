//! Tells by a key whether its value is a secret.

/// What the value of a key is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SecretKey {
    /// One of `redact_keys`.
    Listed,
    /// Any text.
    Password,
    /// These words also end sentences ("invalid token: expired") and the names of measures
    /// (`time_to_first_token`).
    Token,
    /// A scheme, a blank and the credentials (RFC 9110, section 11.4).
    Authorization,
    /// Pairs with blanks between them (RFC 6265, section 4.2.1).
    Cookie,
    /// `pwd` is also the working directory, and `pass` the result of a test.
    Short,
    /// `license.key` is also the name of a licence, and `tokens` a number or the words of a text.
    IfLong,
}

const ENDINGS: [(&[&str], SecretKey); 5] = [
    (&["password", "passwords", "passwd", "passphrase", "passcode"], SecretKey::Password),
    (&["token", "secret", "secrets", "credential", "credentials"], SecretKey::Token),
    (&["authorization"], SecretKey::Authorization),
    (&["cookie", "cookies"], SecretKey::Cookie),
    (&["licensekey", "tokens"], SecretKey::IfLong),
];
const BEFORE_KEY: [&str; 10] = [
    "api",
    "access",
    "secret",
    "private",
    "account",
    "signing",
    "encryption",
    "master",
    "auth",
    "subscription",
];
/// What may follow the telling word. needle itself adds the first two to a key that is taken.
const SUFFIXES: [&str; 7] =
    ["extracted", "envelope", "confirmation", "confirm", "hash", "value", "base"];
/// Objects whose members are all secret.
const PARENTS: [&str; 4] = ["password", "credentials", "cookies", "secrets"];

/// A key in lower case and without signs: `X-Api-Key` is `xapikey`.
pub(super) fn plain(key: &str) -> String {
    let mut plain = String::with_capacity(key.len());
    for character in key.chars().filter(|it| it.is_alphanumeric()) {
        match character.is_ascii() {
            true => plain.push(character.to_ascii_lowercase()),
            false => plain.extend(character.to_lowercase()),
        }
    }
    plain
}

/// Whether a key ends in this word: `db_pass` and `dbPass` do, `bypass` does not.
fn ends_in_word(key: &str, word: &str) -> bool {
    let (before, last) = key.as_bytes().split_at(key.len().saturating_sub(word.len()));
    let is_apart = |end: &u8| {
        !end.is_ascii_alphabetic() || (end.is_ascii_lowercase() && last[0].is_ascii_uppercase())
    };
    last.eq_ignore_ascii_case(word.as_bytes()) && before.last().is_none_or(is_apart)
}

/// Whether a key names an id, such as `order_id`. One in ten numbers has a valid check digit.
pub(super) fn names_id(key: &str) -> bool {
    ends_in_word(key, "id") && !["card", "account"].iter().any(|it| plain(key).contains(it))
}

/// The id of a mail has the form of an address (RFC 5322, section 3.6.4).
pub(super) fn names_mail_id(key: &str) -> bool {
    ["messageid", "msgid"].iter().any(|end| plain(key).ends_with(end))
}

/// Whether a text in a list is the key of the next one: a flag, a header, or the first of a pair.
pub(super) fn is_key_in_list(key: &str, is_first_of_pair: bool) -> bool {
    let is_header = ["authorization", "cookie"].iter().any(|it| it.eq_ignore_ascii_case(key));
    (is_first_of_pair || is_header || key.contains('-')) && !key.contains([' ', '='])
}

/// Whether neighbouring parts of a dotted key are one of the listed keys.
pub(super) fn is_listed(key: &str, listed: &[String]) -> bool {
    if listed.is_empty() || key == "service.name" {
        return false;
    }
    let key = key.trim_end_matches("_extracted").trim_end_matches("_envelope");
    let parts = Vec::from_iter(key.split('.').map(plain).filter(|part| !part.is_empty()));
    let begins_at = |first: usize, listed: &str| {
        let rests = parts[first..].iter().scan(listed, |rest, part| {
            *rest = rest.strip_prefix(part.as_str())?;
            Some(*rest)
        });
        rests.last() == Some("")
    };
    listed.iter().any(|listed| (0..parts.len()).any(|first| begins_at(first, listed)))
}

impl SecretKey {
    /// For the keys that programs commonly use.
    pub(super) fn of(key: &str) -> Option<SecretKey> {
        let plain = plain(key);
        let stem = plain.trim_end_matches(|it: char| it.is_ascii_digit());
        let stem = SUFFIXES.iter().fold(stem, |stem, suffix| stem.trim_end_matches(suffix));
        let ends = |text: &str, words: &[&str]| words.iter().any(|word| text.ends_with(word));
        let is_parent = |part: &str| PARENTS.iter().any(|it| it.eq_ignore_ascii_case(part));
        if let Some((_, secret)) = ENDINGS.iter().find(|(words, _)| ends(stem, words)) {
            Some(*secret)
        } else if stem
            .trim_end_matches('s')
            .strip_suffix("key")
            .is_some_and(|rest| ends(rest, &BEFORE_KEY))
        {
            Some(SecretKey::Password)
        } else if ends_in_word(key, "pwd") || ends_in_word(key, "pass") {
            Some(SecretKey::Short)
        } else {
            key.rsplit('.').skip(1).any(is_parent).then_some(SecretKey::Token)
        }
    }

    /// Whether a value is no secret, although it has this key.
    pub(super) fn is_harmless(self, value: &str) -> bool {
        const WORDS: [&str; 9] =
            ["undefined", "true", "false", "yes", "no", "null", "nil", "none", "-"];
        let is_word = WORDS.iter().any(|word| word.eq_ignore_ascii_case(value));
        // A one-time code has six digits or more.
        let is_measure =
            || (value.len() < 6 || value.contains('.')) && value.parse::<f64>().is_ok();
        let is_folder = || {
            value
                .strip_prefix('/')
                .is_some_and(|it| it.contains('/') || it.chars().all(char::is_lowercase))
        };
        let is_random = |word: &str| {
            word.len() >= 16
                && word.contains(char::is_numeric)
                && word.contains(char::is_alphabetic)
        };
        value.is_empty()
            || match self {
                SecretKey::Listed => value == "null",
                SecretKey::Token => is_word || is_measure(),
                SecretKey::Short => is_word || is_folder() || (value.len() < 4 && is_measure()),
                SecretKey::IfLong => !value.split(|it| " \"',:=".contains(it)).any(is_random),
                // That of a flow in OpenFlow.
                SecretKey::Cookie => {
                    is_word
                        || value.starts_with("0x")
                        || value.trim_end_matches('L').parse::<u64>().is_ok()
                }
                _ => is_word,
            }
    }
}

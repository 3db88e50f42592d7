//! Finds and removes the codes that control a terminal.

use std::borrow::Cow;
use std::ops::Range;

const ESCAPE: u8 = 0x1b;
/// How rsyslog writes `ESC [`.
const SYSLOG_CODE: &str = "#033[";

/// A text without the codes that control a terminal: `ESC [ ... letter`, `ESC ] ... BEL`, and the
/// escaped form in syslog, `#033[`. Of a code that is cut, only its beginning is removed.
pub fn without_colours(text: &str) -> Cow<'_, str> {
    let mut plain = Cow::Borrowed("");
    let mut copied = 0;
    for code in colour_codes(text) {
        plain.to_mut().push_str(&text[copied..code.start]);
        copied = code.end;
    }
    plain + &text[copied..]
}

/// Where the codes stand that [`without_colours`] removes.
pub fn colour_codes(text: &str) -> impl Iterator<Item = Range<usize>> {
    let bytes = text.as_bytes();
    let mut end = 0;
    memchr::memchr2_iter(ESCAPE, b'#', bytes).filter_map(move |at| {
        let length = match &bytes[at..] {
            _ if at < end => return None,
            [ESCAPE, b'[', rest @ ..] => 2 + control_sequence_bytes(rest),
            [ESCAPE, b']', rest @ ..] => 2 + system_command_bytes(rest),
            // Selects a font, as `tput sgr0` does.
            [ESCAPE, b'(' | b')', b'A' | b'B' | b'0', ..] => 3,
            [ESCAPE, ..] => 1,
            code => {
                let rest = code.strip_prefix(SYSLOG_CODE.as_bytes())?;
                SYSLOG_CODE.len() + control_sequence_bytes(rest)
            }
        };
        end = at + length;
        Some(at..end)
    })
}

/// The length of what follows `ESC [`: parameters and a final letter (ECMA-48, 5.4). The first
/// letter of a word behind a cut code is not taken for that letter.
fn control_sequence_bytes(code: &[u8]) -> usize {
    let parameters = code.iter().take_while(|byte| matches!(byte, b'0'..=b'?')).count();
    let is_final = match &code[parameters..] {
        // Colours, erasing, and the place of the cursor.
        [b'm' | b'K' | b'J' | b'H', ..] => true,
        [b'A'..=b'G', ..] if parameters > 0 => true,
        [b'h' | b'l', ..] if code[0] == b'?' => true,
        [b'@'..=b'~', rest @ ..] => !rest.first().is_some_and(u8::is_ascii_alphanumeric),
        _ => false,
    };
    parameters + usize::from(is_final)
}

/// The length of what follows `ESC ]`: up to `BEL` or `ESC \` in the same line, else only the
/// number of the command.
fn system_command_bytes(code: &[u8]) -> usize {
    const BELL: u8 = 0x07;
    let end = memchr::memchr3(BELL, ESCAPE, b'\n', code).unwrap_or(code.len());
    let digits = code.iter().take_while(|byte| byte.is_ascii_digit()).count();
    match &code[end..] {
        [BELL, ..] => end + 1,
        [ESCAPE, b'\\', ..] => end + 2,
        _ if code.get(digits) == Some(&b';') => digits + 1,
        _ => 0,
    }
}

/// A text of an application without the codes for colours alone (`ESC [ 31 m`): what else it holds
/// is kept as it was sent.
pub fn without_text_colours(text: &str) -> Cow<'_, str> {
    if memchr::memchr(0x1b, text.as_bytes()).is_none() {
        return Cow::Borrowed(text);
    }
    let mut parts = text.split("\u{1b}[");
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let code = part.trim_start_matches(|c: char| c.is_ascii_digit() || c == ';');
        match code.strip_prefix('m') {
            Some(rest) => plain.push_str(rest),
            None => plain.extend(["\u{1b}[", part]),
        }
    }
    Cow::Owned(plain)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn texts_of_applications_keep_all_but_colours() {
        assert_eq!(without_text_colours("\u{1b}[1;31mno\u{1b}[0m \u{1b}[2J"), "no \u{1b}[2J");
    }

    #[test]
    fn colours_are_cut_out_and_nothing_else() {
        let cases = [
            ("\u{1b}[31mERROR\u{1b}[0m gone", "ERROR gone"),
            ("\u{1b}[2Kweb-1 | \u{1b}[1;38;5;12mx", "web-1 | x"),
            ("\u{1b}[?25lwait\u{1b}[1Aup\u{1b}(B\u{1b}[m", "waitup"),
            ("\u{1b}]8;;http://a\u{7}link\u{1b}]8;;\u{7}", "link"),
            ("\u{1b}]0;title\u{1b}\\text", "text"),
            ("#033[32minfo#033[0m", "info"),
            ("plain [31m #033", "plain [31m #033"),
            ("cut \u{1b}[3", "cut "),
            ("cut \u{1b}[3\nnext", "cut \nnext"),
            ("cut \u{1b}[3error", "cut error"),
            ("cut \u{1b}", "cut "),
            ("\u{1b}]0;npm inst\nnext\u{7}", "npm inst\nnext\u{7}"),
            ("\u{1b}]0;cut \u{1b}[31mred", "cut red"),
            ("\u{1b}(支付 \u{1b}[失败", "(支付 失败"),
        ];
        for (coloured, plain) in cases {
            assert_eq!(without_colours(coloured), plain);
        }
    }

    proptest! {
        #[test]
        fn no_word_is_lost_behind_a_cut_code(
            parts in prop::collection::vec(
                ("(\u{1b}|#033)(\\[[0-9;?]{0,4}|\\][0-9;]{0,3}|\\(|\\))?[ \n]", "[a-zA-Z0-9é支]{1,8}"),
                1..8,
            ),
        ) {
            let text: String = parts.iter().map(|(code, word)| format!("{code}{word} ")).collect();
            let plain = without_colours(&text);
            for (_, word) in &parts {
                prop_assert!(plain.split_whitespace().any(|kept| kept == word), "{plain:?}");
            }
        }
    }
}

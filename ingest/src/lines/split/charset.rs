//! Turns bytes into text, for the server and for `needle send`.
//!
//! The character set is the first of these:
//!
//! 1. the one that a byte order mark names;
//! 2. the one that the sender states;
//! 3. UTF-16, if every other byte of the beginning is zero;
//! 4. UTF-8, if the bytes beyond ASCII are mostly valid in it; the others are damage;
//! 5. the guess of `chardetng`.
//!
//! Damage and guesses are reported. Zero bytes, which log rotation and power cuts leave, are
//! removed.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::str::FromStr;

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE, WINDOWS_1252};
use needle_storage::RawRequest;

use super::cut_letters::CutLetters;
use crate::decode::DecodeError;
use crate::parse_warnings::{ParseWarnings, count};

/// The detector reads at most so many bytes of a text: it is slow.
const SAMPLE_BYTES_MAX: usize = 64 << 10;
/// With fewer different bytes beyond ASCII, a Western reading is preferred: the detector takes a
/// single `£` or `µ` for a letter of another language.
const VARIETY_MIN: usize = 6;

/// The text of a request. Its option `encoding` states the character set.
pub(crate) fn text_of<'b>(
    request: &'b RawRequest,
    warnings: &ParseWarnings,
) -> Result<Cow<'b, str>, DecodeError> {
    let stated = request.option("encoding").map(Charset::from_str).transpose();
    Ok(decode(&request.body, stated.map_err(DecodeError::Encoding)?, warnings))
}

pub(crate) fn decode<'b>(
    body: &'b [u8],
    stated: Option<Charset>,
    warnings: &ParseWarnings,
) -> Cow<'b, str> {
    let mut decoder = TextDecoder::new(body, stated);
    let text = decoder.whole(body);
    for notice in decoder.take_notices() {
        match notice {
            TextNotice::Guessed(Charset(guess)) if guess == WINDOWS_1252 => {
                count(&warnings.windows_1252);
            }
            TextNotice::Guessed(guess) => warnings.guessed_encoding.set(Some(guess.name())),
            TextNotice::Damaged(_) => count(&warnings.damaged_text),
        }
    }
    let text = if memchr::memchr(0, text.as_bytes()).is_none() {
        text
    } else {
        Cow::Owned(text.chars().filter(|c| *c != '\0').collect())
    };
    // Old Macs, and some tools still, end lines with a carriage return alone.
    let has_returns = memchr::memchr(b'\n', text.as_bytes()).is_none()
        && memchr::memchr(b'\r', text.trim_end().as_bytes()).is_some();
    if has_returns { Cow::Owned(text.replace('\r', "\n")) } else { text }
}

/// A character set. It is parsed from a label of the WHATWG's Encoding Standard, such as `gbk`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Charset(&'static Encoding);

impl FromStr for Charset {
    type Err = String;

    fn from_str(label: &str) -> Result<Charset, String> {
        const SHOWN_MAX: usize = 40;
        Encoding::for_label_no_replacement(label.as_bytes()).map(Charset).ok_or_else(|| {
            format!(
                "unknown encoding {:?}: use a label like utf-8, utf-16le, windows-1251, gbk or \
                 shift_jis",
                label.chars().take(SHOWN_MAX).collect::<String>()
            )
        })
    }
}

impl Charset {
    /// Its name in the standard.
    pub fn name(self) -> &'static str {
        self.0.name()
    }
}

/// What the sender should be told about a text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TextNotice {
    /// The text is not UTF-8, and was read in this character set.
    Guessed(Charset),
    /// Bytes that are invalid in this character set were replaced by U+FFFD.
    Damaged(Charset),
}

/// Decodes the lines of one file or body.
#[derive(Default)]
pub struct TextDecoder {
    /// The character set, unless it has to be guessed.
    known: Option<&'static Encoding>,
    /// The bytes beyond ASCII that are valid in UTF-8, less the others.
    utf8_balance: isize,
    detector: Option<Box<EncodingDetector>>,
    /// The bytes that the detector has read, and those of them beyond ASCII.
    sample: (usize, BTreeSet<u8>),
    /// The character set, if the lines so far are not UTF-8.
    guess: Option<&'static Encoding>,
    cut_letters: CutLetters,
    notices: Vec<TextNotice>,
    /// How many of the notices were taken.
    taken: usize,
}

impl TextDecoder {
    /// A decoder for a text that begins with `head`; four bytes are enough.
    pub fn new(head: &[u8], stated: Option<Charset>) -> TextDecoder {
        let is_latin = |byte: &u8| byte.is_ascii_graphic() || byte.is_ascii_whitespace();
        let unmarked = match head {
            [first, 0, third, 0, ..] if is_latin(first) && is_latin(third) => Some(UTF_16LE),
            [0, second, 0, fourth, ..] if is_latin(second) && is_latin(fourth) => Some(UTF_16BE),
            _ => None,
        };
        let marked = Encoding::for_bom(head).map(|(encoding, _)| encoding);
        TextDecoder {
            known: marked.or(stated.map(|stated| stated.0)).or(unmarked),
            ..TextDecoder::default()
        }
    }

    /// The bytes of a line feed. Every ASCII character has as many, in the same order.
    pub fn line_feed(&self) -> &'static [u8] {
        match self.known {
            Some(encoding) if encoding == UTF_16LE => b"\n\0",
            Some(encoding) if encoding == UTF_16BE => b"\0\n",
            _ => b"\n",
        }
    }

    /// Looks at lines before they are decoded. The more lines it has seen, the better the guess.
    pub fn learn(&mut self, lines: &[u8]) {
        if self.known.is_some() || lines.is_ascii() {
            return;
        }
        for run in lines.split(u8::is_ascii).filter(|run| !run.is_empty()) {
            self.utf8_balance += 2 * Encoding::utf8_valid_up_to(run) as isize - run.len() as isize;
        }
        if self.utf8_balance >= 0 {
            return self.guess = None;
        }

        let new = || Box::new(EncodingDetector::new(Iso2022JpDetection::Deny));
        let (detector, (bytes, variety)) =
            (self.detector.get_or_insert_with(new), &mut self.sample);
        let lines = lines.split_inclusive(|byte| *byte == b'\n');
        for line in lines.filter(|line| str::from_utf8(line).is_err()) {
            // The detector looks at the two letters before a byte, too.
            let line = &line[Encoding::ascii_valid_up_to(line).saturating_sub(2)..];
            let line = &line[..line.len().min(SAMPLE_BYTES_MAX - *bytes)];
            detector.feed(line, false);
            *bytes += line.len();
            variety.extend(line.iter().filter(|byte| !byte.is_ascii()));
        }
        // It takes an expectation only as the top-level domain of a web page.
        let domain = (variety.len() < VARIETY_MIN).then_some(&b"de"[..]);
        self.guess = Some(detector.guess(domain, Utf8Detection::Deny));
    }

    /// The text of the next line, which [`TextDecoder::learn`] has seen.
    pub fn line<'l>(&mut self, line: &'l [u8]) -> Cow<'l, str> {
        let may_be_utf8 = self.known.is_none_or(|known| known == UTF_8);
        match may_be_utf8.then(|| self.cut_letters.mend(line)).flatten() {
            Some(mended) => Cow::Owned(self.text(&mended).into_owned()),
            None => self.text(line),
        }
    }

    /// The text of all lines at once.
    pub fn whole<'b>(&mut self, body: &'b [u8]) -> Cow<'b, str> {
        if self.known.is_some_and(|known| known != UTF_8) {
            return self.text(body);
        }
        if let Ok(text) = str::from_utf8(body) {
            return without_mark(Cow::Borrowed(text));
        }
        let body = CutLetters::mend_all(body);
        self.learn(&body);
        Cow::Owned(body.split_inclusive(|byte| *byte == b'\n').map(|it| self.text(it)).collect())
    }

    /// What was guessed or replaced since the last call. Nothing is returned twice.
    pub fn take_notices(&mut self) -> Vec<TextNotice> {
        let taken = std::mem::replace(&mut self.taken, self.notices.len());
        self.notices[taken..].to_vec()
    }

    fn text<'l>(&mut self, bytes: &'l [u8]) -> Cow<'l, str> {
        // Several programs may write to one file. Only multi-byte sets are UTF-8 by chance.
        let is_utf8 =
            |guess: &'static Encoding| guess.is_single_byte() && str::from_utf8(bytes).is_ok();
        let guess = self.guess.filter(|guess| !bytes.is_ascii() && !is_utf8(guess));
        let encoding = self.known.or(guess).unwrap_or(UTF_8);
        let (text, is_damaged) = encoding.decode_without_bom_handling(bytes);
        let guessed = guess.map(|guess| TextNotice::Guessed(Charset(guess)));
        let damaged = is_damaged.then_some(TextNotice::Damaged(Charset(encoding)));
        for notice in guessed.into_iter().chain(damaged) {
            if !self.notices.contains(&notice) {
                self.notices.push(notice);
            }
        }
        without_mark(text)
    }
}

/// Programs that append to a file may write a byte order mark before any line.
fn without_mark(text: Cow<'_, str>) -> Cow<'_, str> {
    const MARK: char = '\u{feff}';
    match text {
        Cow::Borrowed(text) => Cow::Borrowed(text.trim_start_matches(MARK)),
        Cow::Owned(text) if text.starts_with(MARK) => {
            Cow::Owned(text.trim_start_matches(MARK).to_owned())
        }
        owned => owned,
    }
}

#[cfg(test)]
mod tests;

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

use crate::decode::DecodeError;
use crate::parse_warnings::{ParseWarnings, count};

/// The detector reads at most so many bytes of a text: it is slow.
const SAMPLE_BYTES_MAX: usize = 64 << 10;
/// With fewer different bytes beyond ASCII, a Western reading is preferred: the detector takes a
/// single `£` or `µ` for a letter of another language.
const VARIETY_MIN: usize = 6;
/// Text is UTF-8 if it has at most so many broken runs of bytes for each sound one.
const BROKEN_PER_SOUND_MAX: usize = 4;

/// The text of a request. Its option `encoding` states the character set.
pub(crate) fn text_of<'b>(
    request: &'b RawRequest,
    warnings: &ParseWarnings,
) -> Result<Cow<'b, str>, DecodeError> {
    let stated = request.option("encoding").map(Charset::from_str).transpose();
    Ok(decode(&request.body, stated.map_err(DecodeError::Encoding)?, warnings))
}

pub(super) fn decode<'b>(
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
pub struct TextDecoder {
    /// The character set, unless it has to be guessed.
    known: Option<&'static Encoding>,
    runs: Runs,
    sample: Option<Box<Sample>>,
    /// The character set, if the lines so far are not UTF-8.
    guess: Option<&'static Encoding>,
    /// For stdout and stderr of a container: the first bytes of a letter that its runtime cut.
    cut_letters: [Vec<u8>; 2],
    notices: Vec<TextNotice>,
    /// How many of the notices were taken.
    taken: usize,
}

/// Lines that are not UTF-8.
struct Sample {
    detector: EncodingDetector,
    bytes: usize,
    /// Their bytes beyond ASCII.
    variety: BTreeSet<u8>,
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
            runs: Runs::default(),
            sample: None,
            guess: None,
            cut_letters: Default::default(),
            notices: Vec::new(),
            taken: 0,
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
        let mut has_fed = false;
        for line in lines.split_inclusive(|byte| *byte == b'\n').filter(|line| !line.is_ascii()) {
            let runs = Runs::of(without_cut_letters(line));
            self.runs.sound += runs.sound;
            self.runs.broken += runs.broken;
            if runs.broken > runs.sound {
                has_fed |= self.sample.get_or_insert_with(Sample::new).feed(line);
            }
        }
        if self.runs.broken <= self.runs.sound * BROKEN_PER_SOUND_MAX {
            self.guess = None;
        } else if has_fed || self.guess.is_none() {
            self.guess = self.sample.as_deref().map(Sample::guess);
        }
    }

    /// The text of the next line, which [`TextDecoder::learn`] has seen.
    pub fn line<'l>(&mut self, line: &'l [u8]) -> Cow<'l, str> {
        match self.mended(line) {
            Some(mended) => Cow::Owned(self.text(&mended).into_owned()),
            None => self.text(line),
        }
    }

    /// The text of all lines at once.
    pub fn whole<'b>(&mut self, body: &'b [u8]) -> Cow<'b, str> {
        if !self.may_be_utf8() {
            return self.text(body);
        }
        if let Ok(text) = std::str::from_utf8(body) {
            return without_mark(Cow::Borrowed(text));
        }
        self.learn(body);
        let mut text = String::with_capacity(body.len() + body.len() / 8);
        // Where the last cut letter of each stream belongs.
        let mut places = [0; 2];
        for line in body.split_inclusive(|byte| *byte == b'\n') {
            text.push_str(&self.line(line));
            if let Some(part) = RuntimeLine::of(line) {
                places[part.stream] = text.len() - usize::from(line.ends_with(b"\n"));
            }
        }
        let mut streams = [0, 1];
        streams.sort_by_key(|stream| std::cmp::Reverse(places[*stream]));
        for stream in streams {
            let unfinished = std::mem::take(&mut self.cut_letters[stream]);
            text.insert_str(places[stream], &self.text(&unfinished));
        }
        Cow::Owned(text)
    }

    /// What was guessed or replaced since the last call. Nothing is returned twice.
    pub fn take_notices(&mut self) -> Vec<TextNotice> {
        let taken = std::mem::replace(&mut self.taken, self.notices.len());
        self.notices[taken..].to_vec()
    }

    fn may_be_utf8(&self) -> bool {
        self.known.is_none_or(|known| known == UTF_8)
    }

    /// A line of a container runtime with whole letters: the bytes of a letter that is cut move to
    /// the next part. `None` if the line stays as it is.
    fn mended(&mut self, line: &[u8]) -> Option<Vec<u8>> {
        let has_cut_letter = self.cut_letters.iter().any(|bytes| !bytes.is_empty());
        if !self.may_be_utf8() || !has_cut_letter && line.is_ascii() {
            return None;
        }
        let part = RuntimeLine::of(line)?;
        let mut text = std::mem::take(&mut self.cut_letters[part.stream]);
        text.extend_from_slice(part.text);
        if part.goes_on {
            self.cut_letters[part.stream] = text.split_off(text.len() - cut_letter_bytes(&text));
        }
        Some([&line[..part.begin], &text, &line[part.begin + part.text.len()..]].concat())
    }

    fn text<'l>(&mut self, bytes: &'l [u8]) -> Cow<'l, str> {
        let guess = self.guess.filter(|guess| !is_utf8_among(bytes, guess));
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

/// Whether a line is UTF-8, although most lines around it are in the `other` character set.
fn is_utf8_among(line: &[u8], other: &'static Encoding) -> bool {
    if line.is_ascii() {
        return true;
    }
    let runs = Runs::of(line);
    runs.sound >= runs.broken.max(1) || runs.broken == 0 && other.is_single_byte()
}

impl Sample {
    fn new() -> Box<Sample> {
        let detector = EncodingDetector::new(Iso2022JpDetection::Deny);
        Box::new(Sample { detector, bytes: 0, variety: BTreeSet::new() })
    }

    /// Adds a line, unless the sample is full.
    fn feed(&mut self, line: &[u8]) -> bool {
        let first = line.iter().position(|byte| !byte.is_ascii()).unwrap_or(0);
        // The detector looks at the letters before a byte, too.
        let line = &line[first.saturating_sub(2)..];
        let line = &line[..line.len().min(SAMPLE_BYTES_MAX - self.bytes)];
        self.detector.feed(line, false);
        self.bytes += line.len();
        self.variety.extend(line.iter().filter(|byte| !byte.is_ascii()));
        !line.is_empty()
    }

    fn guess(&self) -> &'static Encoding {
        // The detector takes an expectation only as the top-level domain of a web page.
        let domain = (self.variety.len() < VARIETY_MIN).then_some(&b"de"[..]);
        self.detector.guess(domain, Utf8Detection::Deny)
    }
}

/// Counts of the runs of bytes beyond ASCII. A run is *sound* if it is hardly UTF-8 by chance, and
/// *broken* if it is not UTF-8. One in seven letters of GBK is valid UTF-8, so a short valid run is
/// neither.
#[derive(Clone, Copy, Debug, Default)]
struct Runs {
    sound: usize,
    broken: usize,
}

impl Runs {
    fn of(line: &[u8]) -> Runs {
        const SOUND_BYTES_MIN: usize = 6;
        let mut runs = Runs::default();
        let mut end = 0;
        while let Some(skipped) = line[end..].iter().position(|byte| !byte.is_ascii()) {
            let begin = end + skipped;
            end = begin + line[begin..].iter().take_while(|byte| !byte.is_ascii()).count();
            let run = &line[begin..end];
            let valid = Encoding::utf8_valid_up_to(run);
            let beside = [line[..begin].last(), line.get(end)];
            let is_in_latin_word = matches!(run[0], 0xc3..=0xc5)
                && beside.into_iter().flatten().any(u8::is_ascii_alphabetic);
            let has_long_letter = run.iter().any(|byte| *byte >= 0xe0);
            let is_valid = valid == run.len();
            if valid >= SOUND_BYTES_MIN || is_valid && (is_in_latin_word || has_long_letter) {
                runs.sound += 1;
            } else if !is_valid {
                runs.broken += 1;
            }
        }
        runs
    }
}

/// A line of a container runtime: `TIME STREAM TAG TEXT`. The tag `P` says that the text goes on in
/// the next line of the stream (Kubernetes, "CRI: Log management for container stdout/stderr
/// streams").
struct RuntimeLine<'l> {
    /// 0 for stdout, 1 for stderr.
    stream: usize,
    goes_on: bool,
    /// Where the text begins.
    begin: usize,
    text: &'l [u8],
}

impl RuntimeLine<'_> {
    fn of(line: &[u8]) -> Option<RuntimeLine<'_>> {
        let mut words = line.splitn(4, |byte| *byte == b' ');
        words.next().filter(|time| time.get(10) == Some(&b'T'))?;
        let name = words.next()?;
        let stream = [b"stdout", b"stderr"].iter().position(|stream| *stream == name)?;
        let tag =
            words.next().filter(|tag| matches!(tag, [b'P' | b'F'] | [b'P' | b'F', b':', ..]))?;
        let rest = words.next()?;
        let text = rest.strip_suffix(b"\n").unwrap_or(rest);
        Some(RuntimeLine { stream, goes_on: tag[0] == b'P', begin: line.len() - rest.len(), text })
    }
}

/// A line without the halves of letters that a container runtime may have left at its ends.
fn without_cut_letters(line: &[u8]) -> &[u8] {
    let Some(RuntimeLine { text, goes_on, .. }) = RuntimeLine::of(line) else { return line };
    let text = &text[text.iter().take(3).take_while(|byte| matches!(byte, 0x80..=0xbf)).count()..];
    &text[..text.len() - if goes_on { cut_letter_bytes(text) } else { 0 }]
}

/// How many bytes at the end begin a letter of UTF-8 and do not finish it.
fn cut_letter_bytes(text: &[u8]) -> usize {
    let is_cut = |bytes: &usize| {
        std::str::from_utf8(&text[text.len() - bytes..])
            .is_err_and(|error| error.valid_up_to() == 0 && error.error_len().is_none())
    };
    (1..=text.len().min(3)).find(is_cut).unwrap_or(0)
}

#[cfg(test)]
mod tests;

//! Puts together a letter of UTF-8 that a container runtime has cut, before the bytes are decoded.
//!
//! A line of a runtime is `TIME STREAM TAG TEXT`. The tag `P` says that the text goes on in the
//! next line of the stream (Kubernetes, "CRI: Log management for container stdout/stderr streams").

/// For stdout and stderr: the first bytes of a letter whose other bytes have not come.
#[derive(Debug, Default)]
pub(crate) struct CutLetters([Vec<u8>; 2]);

impl CutLetters {
    /// Moves the bytes of a cut letter to the next part of their line. None if a line stays.
    pub(crate) fn mend(&mut self, line: &[u8]) -> Option<Vec<u8>> {
        if self.0.iter().all(Vec::is_empty) && line.is_ascii() {
            return None;
        }
        let (stream, goes_on, rest) = parse(line)?;
        let own = rest.strip_suffix(b"\n").unwrap_or(rest);
        let mut text = std::mem::take(&mut self.0[stream]);
        text.extend_from_slice(own);
        if goes_on {
            self.0[stream] = text.split_off(text.len() - cut_letter_bytes(&text));
        }
        Some([&line[..line.len() - rest.len()], &text, &rest[own.len()..]].concat())
    }

    /// Mends all lines of a body. A letter whose rest does not come becomes U+FFFD.
    pub(crate) fn mend_all(body: &[u8]) -> Vec<u8> {
        let mut letters = CutLetters::default();
        let mut mended = Vec::with_capacity(body.len());
        // Where the last line of each stream ends.
        let mut ends = [(0, 0), (0, 1)];
        for line in body.split_inclusive(|byte| *byte == b'\n') {
            mended.extend_from_slice(letters.mend(line).as_deref().unwrap_or(line));
            if let Some((stream, ..)) = parse(line) {
                ends[stream].0 = mended.len() - usize::from(line.ends_with(b"\n"));
            }
        }
        ends.sort_unstable();
        for (end, _) in ends.into_iter().rev().filter(|(_, it)| !letters.0[*it].is_empty()) {
            mended.splice(end..end, "\u{fffd}".bytes());
        }
        mended
    }
}

/// Returns the stream of a line, whether its text goes on, and that text.
fn parse(line: &[u8]) -> Option<(usize, bool, &[u8])> {
    let mut words = line.splitn(4, |byte| *byte == b' ');
    words.next().filter(|time| time.get(10) == Some(&b'T'))?;
    let name = words.next()?;
    let stream = [b"stdout", b"stderr"].iter().position(|stream| *stream == name)?;
    let tag = words.next().filter(|tag| matches!(tag, [b'P' | b'F'] | [b'P' | b'F', b':', ..]))?;
    Some((stream, tag[0] == b'P', words.next()?))
}

/// How many bytes at the end begin a letter of UTF-8 and do not finish it.
fn cut_letter_bytes(text: &[u8]) -> usize {
    let is_cut = |bytes: &usize| {
        std::str::from_utf8(&text[text.len() - bytes..])
            .is_err_and(|error| error.valid_up_to() == 0 && error.error_len().is_none())
    };
    (1..=text.len().min(3)).find(is_cut).unwrap_or(0)
}

//! Cuts messages that end with a certain byte.

use crate::sources::source::{Cut, Framing};

/// Messages that end with one of two bytes, or with the connection.
#[derive(Debug)]
pub(crate) struct Delimited {
    ends: [u8; 2],
    bytes_max: usize,
    /// The bytes of the buffer that have no end.
    searched: usize,
    /// Whether the buffer begins within a message that was too large.
    is_skipping: bool,
}

impl Delimited {
    pub(crate) fn new(ends: [u8; 2], bytes_max: usize) -> Delimited {
        Delimited { ends, bytes_max, searched: 0, is_skipping: false }
    }

    /// Whether the buffer begins with a message of which nothing was seen yet.
    pub(crate) fn is_at_start(&self) -> bool {
        self.searched == 0 && !self.is_skipping
    }
}

impl Framing for Delimited {
    fn cut(&mut self, buffer: &[u8], is_last: bool) -> Cut {
        let from = std::mem::take(&mut self.searched);
        let found =
            memchr::memchr2(self.ends[0], self.ends[1], &buffer[from..]).map(|at| from + at);
        let (length, end) = found.map_or((buffer.len(), buffer.len()), |at| (at, at + 1));
        if self.is_skipping || length > self.bytes_max {
            let was_skipping = std::mem::replace(&mut self.is_skipping, found.is_none());
            return if was_skipping { Cut::Skip(end) } else { Cut::TooLarge(end) };
        }
        if found.is_none() && !is_last {
            self.searched = buffer.len();
            return Cut::More;
        }
        match buffer[..length].trim_ascii().is_empty() {
            true => Cut::Skip(end),
            false => Cut::Message(0..length, end),
        }
    }
}

//! Reads numbers, names and separators at a place in a text.

/// A place in a text.
#[derive(Clone, Copy)]
pub(super) struct Scan<'t> {
    pub(super) bytes: &'t [u8],
    pub(super) at: usize,
}

impl<'t> Scan<'t> {
    pub(super) fn rest(&self) -> &'t [u8] {
        &self.bytes[self.at.min(self.bytes.len())..]
    }

    pub(super) fn byte(&self, at: usize) -> u8 {
        self.bytes.get(at).copied().unwrap_or(0)
    }

    pub(super) fn peek(&self) -> Option<u8> {
        self.bytes.get(self.at).copied()
    }

    pub(super) fn skip(&mut self, byte: u8) -> bool {
        let is_next = self.peek() == Some(byte);
        self.at += usize::from(is_next);
        is_next
    }

    pub(super) fn skip_text(&mut self, text: &str) -> bool {
        let is_next = self.rest().starts_with(text.as_bytes());
        self.at += if is_next { text.len() } else { 0 };
        is_next
    }

    /// Skips the first of these texts that stands here.
    pub(super) fn skip_any(&mut self, texts: &[&str]) -> bool {
        texts.iter().any(|text| self.skip_text(text))
    }

    /// A blank, a no-break blank, or one of the narrow ones that CLDR puts before `PM`.
    pub(super) fn skip_blank(&mut self) -> bool {
        match self.peek() {
            Some(b' ') => self.skip(b' '),
            Some(0xc2 | 0xe2) => self.skip_any(&["\u{a0}", "\u{202f}", "\u{2009}"]),
            _ => false,
        }
    }

    pub(super) fn ends_a_word(&self) -> bool {
        self.peek().is_none_or(|byte| !byte.is_ascii_alphanumeric())
    }

    /// All digits here as a number, and how many they are: from 1 to `digits_max`.
    pub(super) fn number(&mut self, digits_max: usize) -> Option<(u32, usize)> {
        let (mut number, mut length) = (0_u32, 0);
        while let Some(digit @ b'0'..=b'9') = self.peek() {
            length += 1;
            if length > digits_max {
                return None;
            }
            number = number * 10 + u32::from(digit - b'0');
            self.at += 1;
        }
        (length > 0).then_some((number, length))
    }

    /// Exactly two digits.
    pub(super) fn two(&mut self) -> Option<u8> {
        let [tens, ones] = *self.rest().first_chunk::<2>()?;
        if !tens.is_ascii_digit() || !ones.is_ascii_digit() {
            return None;
        }
        self.at += 2;
        Some((tens - b'0') * 10 + ones - b'0')
    }

    /// `Dec`, `December`
    pub(super) fn month(&mut self) -> Option<u8> {
        const MONTHS: [&[u8]; 12] = [
            b"january",
            b"february",
            b"march",
            b"april",
            b"may",
            b"june",
            b"july",
            b"august",
            b"september",
            b"october",
            b"november",
            b"december",
        ];
        let length =
            self.rest().iter().take(10).take_while(|byte| byte.is_ascii_alphabetic()).count();
        let word = &self.rest()[..length];
        let start = word.first_chunk::<3>()?.map(|letter| letter.to_ascii_lowercase());
        let month = MONTHS.iter().position(|month| month.first_chunk() == Some(&start))?;
        if length > 3 && !MONTHS[month].eq_ignore_ascii_case(word) {
            return None;
        }
        self.at += length;
        Some(month as u8 + 1)
    }

    pub(super) fn weekday(&mut self) -> bool {
        const DAYS: [&[u8]; 7] = [b"Mon", b"Tue", b"Wed", b"Thu", b"Fri", b"Sat", b"Sun"];
        let Some(word) = self.rest().first_chunk::<3>() else { return false };
        if !DAYS.contains(&&word[..]) {
            return false;
        }
        let length = self.rest().iter().take_while(|byte| byte.is_ascii_alphabetic()).count();
        let is_day = length == 3 || self.rest()[..length].ends_with(b"day");
        self.at += if is_day { length } else { 0 };
        is_day
    }
}

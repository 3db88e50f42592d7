//! Lists the kinds of the words in the head of a line.

/// The kind of a word in a head.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Token {
    #[default]
    Time,
    Level,
    Group,
    Number,
    Name,
    Place,
    Process,
}

/// The kinds of the words of a head, in order.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Shape {
    tokens: [Token; 16],
    length: u8,
}

impl Shape {
    pub(crate) fn push(&mut self, token: Token) {
        if let Some(slot) = self.tokens.get_mut(usize::from(self.length)) {
            *slot = token;
            self.length += 1;
        }
    }

    pub(crate) fn tokens(&self) -> &[Token] {
        &self.tokens[..usize::from(self.length)]
    }

    /// `INFO:shop.cart:`
    pub(crate) fn has_level_and_logger(&self) -> bool {
        self.tokens().starts_with(&[Token::Level, Token::Name])
    }
}

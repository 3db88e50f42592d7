//! Collects the bytes of a followed file with Zipkin or Jaeger JSON until a document is whole.

use serde::de::IgnoredAny;

/// A follower keeps no more of a file in memory. An import has no such limit.
pub(super) const BYTES_MAX: usize = 64 << 20;

/// The bytes behind the last whole document.
#[derive(Default)]
pub(super) struct Documents {
    rest: Vec<u8>,
    is_too_large: bool,
}

impl Documents {
    pub(super) fn push(&mut self, bytes: &[u8]) {
        self.is_too_large |= self.rest.len() + bytes.len() > BYTES_MAX;
        match self.is_too_large {
            true => self.rest = Vec::new(),
            false => self.rest.extend_from_slice(bytes),
        }
    }

    /// Removes the whole documents. Bytes that are no JSON go with them, so that the reader of
    /// documents decodes or reports them.
    pub(super) fn take_whole(&mut self) -> Vec<u8> {
        // serde_json calls a number that stops after `.`, `e` or a sign invalid, not cut.
        let is_cut_number = |byte: &&u8| b".eE+-".contains(byte);
        let end = self.rest.len() - self.rest.iter().rev().take_while(is_cut_number).count();
        let mut documents =
            serde_json::Deserializer::from_slice(&self.rest[..end]).into_iter::<IgnoredAny>();
        let whole_bytes = match documents.find_map(Result::err) {
            Some(error) if error.is_eof() => documents.byte_offset(),
            _ => self.rest.len(),
        };
        let rest = self.rest.split_off(whole_bytes);
        std::mem::replace(&mut self.rest, rest)
    }

    /// Why some bytes are not taken.
    pub(super) fn problem(&self) -> Option<String> {
        if self.is_too_large {
            return Some(format!(
                "has over {} MiB of traces: start again to read it",
                BYTES_MAX >> 20
            ));
        }
        (!self.rest.is_empty()).then(|| "ends within a document: waiting for the rest".to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_document_is_taken_once_wherever_the_writer_pauses() {
        let text = b"[{\"a\":\"]\"},{\"b\":-1.5e+3}]\n{\"data\":[]}";
        for pause in 0..text.len() {
            let mut documents = Documents::default();
            documents.push(&text[..pause]);
            let first = documents.take_whole();
            assert!([0, 25, 26].contains(&first.len()), "{pause}");
            documents.push(&text[pause..]);
            assert_eq!([first, documents.take_whole()].concat(), text);
            assert_eq!(documents.problem(), None);
        }
    }
}

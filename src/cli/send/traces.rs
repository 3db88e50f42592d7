//! Cuts files of Zipkin and Jaeger into batches: at the spans of Zipkin, and at the traces of
//! Jaeger. The server reads what is within them.

use std::fmt;
use std::io::{BufRead, Read as _};

use needle_ingest::{Charset, TextDecoder};
use serde::de::{
    DeserializeSeed, Deserializer, Error as _, IgnoredAny, MapAccess, SeqAccess, Visitor,
};
use serde_json::value::RawValue;

use super::input::{Reader, Unreadable};
use super::{Batch, BatchBuilder, ResourceChunk, Sink, Target};

/// Reads all JSON values of a file. `target` is `Zipkin` or `Jaeger`.
pub(super) fn read(
    name: &str,
    reader: &mut Reader,
    target: Target,
    sink: &mut dyn Sink,
) -> anyhow::Result<()> {
    let unreadable = |error| Unreadable::new(name, error);
    if reader.fill_buf().map_err(unreadable)?.starts_with(b"\xef\xbb\xbf") {
        reader.consume(3);
    }
    let mut items =
        Items { target, sink, pending: BatchBuilder::default(), count: 0, failure: None };
    let mut json = serde_json::Deserializer::from_reader(reader.by_ref());
    // `end` only looks ahead.
    while json.end().is_err() {
        if let Err(error) = (&mut items).deserialize(&mut json) {
            if let Some(failure) = items.failure.take() {
                return Err(failure);
            }
            let reason = format!("invalid JSON ({error}): the rest of the file is not read");
            items.sink.reject(items.count + 1, &reason);
            break;
        }
    }
    items.send()
}

/// The whole of a file in another character set, as UTF-8.
pub(super) fn as_utf8(
    name: &str,
    mut reader: Reader,
    stated: Option<Charset>,
) -> anyhow::Result<Reader> {
    let mut bytes = Vec::new();
    reader.read_to_end(&mut bytes).map_err(|error| Unreadable::new(name, error))?;
    Ok(Box::new(std::io::Cursor::new(TextDecoder::new(&bytes, stated).whole(&bytes).into_owned())))
}

/// Finds the items in lists, in lists of lists, and in `data`.
struct Items<'s> {
    target: Target,
    sink: &'s mut dyn Sink,
    pending: BatchBuilder,
    count: u64,
    /// Why a batch was not sent.
    failure: Option<anyhow::Error>,
}

#[derive(serde::Deserialize)]
struct Trace {
    #[serde(default)]
    spans: Vec<IgnoredAny>,
}

impl Items<'_> {
    fn add(&mut self, item: String) -> anyhow::Result<()> {
        self.count += 1;
        if self.pending.is_full_for(item.len()) {
            self.send()?;
        }
        let records = match self.target {
            Target::Jaeger => serde_json::from_str(&item).map_or(1, |it: Trace| it.spans.len()),
            _ => 1,
        };
        self.pending.push(ResourceChunk {
            bytes: item.into(),
            line: self.count,
            records: records as u64,
        });
        Ok(())
    }

    fn send(&mut self) -> anyhow::Result<()> {
        let pieces = std::mem::take(&mut self.pending).pieces;
        if pieces.is_empty() {
            Ok(())
        } else {
            self.sink.batch(Batch::of_pieces(self.target, pieces))
        }
    }
}

impl<'de> DeserializeSeed<'de> for &mut Items<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, json: D) -> Result<(), D::Error> {
        json.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for &mut Items<'_> {
    type Value = ();

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("a list or an object")
    }

    /// `"data": null`
    fn visit_unit<E>(self) -> Result<(), E> {
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<(), A::Error> {
        while list.next_element_seed(&mut *self)?.is_some() {}
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<(), A::Error> {
        let (mut item, mut has_data) = (Vec::new(), false);
        while let Some(key) = members.next_key::<String>()? {
            if key == "data" && self.target == Target::Jaeger {
                members.next_value_seed(&mut *self)?;
                has_data = true;
            } else {
                let value: Box<RawValue> = members.next_value()?;
                item.push(format!("{}:{}", serde_json::Value::from(key), value.get()));
            }
        }
        if !has_data && let Err(failure) = self.add(format!("{{{}}}", item.join(","))) {
            self.failure = Some(failure);
            return Err(A::Error::custom("stopped"));
        }
        Ok(())
    }
}

//! Reads MessagePack (msgpack/msgpack, spec.md) item by item. The functions of `rmp` for whole
//! values build a tree, or panic at extensions, which the forward protocol uses for times.

use std::fmt::Write as _;

use rmp::Marker;

use crate::otlp::typed_json::push_string;

/// Deeper than any `nesting_max`, which then rejects the record.
const DEPTH_MAX: usize = 64;

/// A scalar, or the head of an array or a map with its length.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Item<'t> {
    Nil,
    Bool(bool),
    Int(i128),
    Float(f64),
    /// A string or binary data. Older clients send both as strings.
    Bytes(&'t [u8]),
    Extension(u8, &'t [u8]),
    Array(u64),
    Map(u64),
}

/// The bytes that are not read yet. Its methods return `None` if they end too early.
#[derive(Clone, Copy, Debug)]
pub(super) struct Reader<'t>(pub(super) &'t [u8]);

impl<'t> Reader<'t> {
    fn bytes(&mut self, length: u64) -> Option<&'t [u8]> {
        self.0.split_off(..usize::try_from(length).ok()?)
    }

    fn number(&mut self, bytes: u64) -> Option<u64> {
        Some(self.bytes(bytes)?.iter().fold(0, |number, byte| number << 8 | u64::from(*byte)))
    }

    fn counted(&mut self, length_bytes: u64) -> Option<Item<'t>> {
        let length = self.number(length_bytes)?;
        self.bytes(length).map(Item::Bytes)
    }

    fn extension(&mut self, length: u64) -> Option<Item<'t>> {
        Some(Item::Extension(self.number(1)? as u8, self.bytes(length)?))
    }

    pub(super) fn item(&mut self) -> Option<Item<'t>> {
        let first = self.number(1)? as u8;
        // The markers of a family follow each other, and each doubles the size.
        let size = |smallest: Marker| 1 << (first - smallest.to_u8());
        Some(match Marker::from_u8(first) {
            Marker::Null | Marker::Reserved => Item::Nil,
            Marker::True => Item::Bool(true),
            Marker::False => Item::Bool(false),
            Marker::FixPos(number) => Item::Int(number.into()),
            Marker::FixNeg(number) => Item::Int(number.into()),
            Marker::U8 | Marker::U16 | Marker::U32 | Marker::U64 => {
                Item::Int(self.number(size(Marker::U8))?.into())
            }
            Marker::I8 | Marker::I16 | Marker::I32 | Marker::I64 => {
                let unused = 64 - 8 * size(Marker::I8);
                Item::Int((((self.number(size(Marker::I8))? << unused) as i64) >> unused).into())
            }
            Marker::F32 => Item::Float(f32::from_bits(self.number(4)? as u32).into()),
            Marker::F64 => Item::Float(f64::from_bits(self.number(8)?)),
            Marker::FixStr(length) => Item::Bytes(self.bytes(length.into())?),
            Marker::Str8 | Marker::Str16 | Marker::Str32 => self.counted(size(Marker::Str8))?,
            Marker::Bin8 | Marker::Bin16 | Marker::Bin32 => self.counted(size(Marker::Bin8))?,
            Marker::FixArray(length) => Item::Array(length.into()),
            Marker::Array16 | Marker::Array32 => {
                Item::Array(self.number(2 * size(Marker::Array16))?)
            }
            Marker::FixMap(length) => Item::Map(length.into()),
            Marker::Map16 | Marker::Map32 => Item::Map(self.number(2 * size(Marker::Map16))?),
            Marker::Ext8 | Marker::Ext16 | Marker::Ext32 => {
                let length = self.number(size(Marker::Ext8))?;
                self.extension(length)?
            }
            Marker::FixExt1
            | Marker::FixExt2
            | Marker::FixExt4
            | Marker::FixExt8
            | Marker::FixExt16 => self.extension(size(Marker::FixExt1))?,
        })
    }

    /// Skips `left` values. If the bytes end too early, it stops before an item, and `left` says
    /// how to go on.
    pub(super) fn skip(&mut self, left: &mut u64) -> Option<()> {
        while *left > 0 {
            let mut ahead = *self;
            let members = match ahead.item()? {
                Item::Array(length) => length,
                Item::Map(length) => 2 * length,
                _ => 0,
            };
            (*self, *left) = (ahead, (*left - 1).saturating_add(members));
        }
        Some(())
    }

    /// Takes one whole value.
    pub(super) fn value(&mut self) -> Option<Reader<'t>> {
        let all = self.0;
        self.skip(&mut 1)?;
        Some(Reader(&all[..all.len() - self.0.len()]))
    }

    /// Writes one value as JSON. `None` also if it is nested too deeply.
    pub(super) fn write_json(&mut self, out: &mut String, depth: usize) -> Option<()> {
        match self.item().filter(|_| depth < DEPTH_MAX)? {
            Item::Array(length) => {
                out.push('[');
                for at in 0..length {
                    out.extend((at > 0).then_some(','));
                    self.write_json(out, depth + 1)?;
                }
                out.push(']');
            }
            Item::Map(length) => {
                out.push('{');
                for at in 0..length {
                    out.extend((at > 0).then_some(','));
                    match self.value()?.item()? {
                        Item::Bytes(key) => push_string(out, &String::from_utf8_lossy(key)),
                        Item::Int(key) => push_string(out, &key.to_string()),
                        _ => out.push_str("\"\""),
                    }
                    out.push(':');
                    self.write_json(out, depth + 1)?;
                }
                out.push('}');
            }
            Item::Nil => out.push_str("null"),
            Item::Bool(yes) => write!(out, "{yes}").ok()?,
            Item::Int(number) => write!(out, "{number}").ok()?,
            Item::Float(number) if number.is_finite() => write!(out, "{number:?}").ok()?,
            Item::Float(number) => write!(out, "\"{number}\"").ok()?,
            Item::Bytes(text) => push_string(out, &String::from_utf8_lossy(text)),
            Item::Extension(_, data) => {
                out.push('"');
                data.iter().try_for_each(|byte| write!(out, "{byte:02x}")).ok()?;
                out.push('"');
            }
        }
        Some(())
    }
}

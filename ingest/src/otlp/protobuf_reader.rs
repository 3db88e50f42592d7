//! Reads the protobuf wire format field by field from a slice (protobuf.dev, "Encoding").
//!
//! Nothing is copied or allocated: a field is a number with a scalar or a subslice.

use std::borrow::Cow;

use super::DecodeError;
use crate::replaced::Replacements;

/// The fields of one message, in the order of the bytes.
#[derive(Clone, Copy)]
pub(crate) struct ProtobufReader<'a> {
    rest: &'a [u8],
}

/// The value of a field.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum WireValue<'a> {
    Varint(u64),
    Fixed64(u64),
    Fixed32(u32),
    Bytes(&'a [u8]),
}

/// Calls `visit` with each submessage in the field `number` of a message.
#[inline]
pub(crate) fn each_message<'a>(
    message: &'a [u8],
    number: u32,
    mut visit: impl FnMut(&'a [u8]) -> Result<(), DecodeError>,
) -> Result<(), DecodeError> {
    let mut fields = ProtobufReader::of(message);
    while let Some((field, wire)) = fields.next()? {
        if field == number {
            visit(wire.bytes()?)?;
        }
    }
    Ok(())
}

impl<'a> ProtobufReader<'a> {
    pub(crate) fn of(message: &'a [u8]) -> ProtobufReader<'a> {
        ProtobufReader { rest: message }
    }

    /// Returns the next field, or `None` at the end of the message. Skips groups, which OTLP does
    /// not use.
    #[inline(always)]
    pub(crate) fn next(&mut self) -> Result<Option<(u32, WireValue<'a>)>, DecodeError> {
        // Most fields have one byte for their key, and one for their length or their value.
        match *self.rest {
            [] => return Ok(None),
            [key @ 8..0x80, short @ ..0x80, ref rest @ ..] => {
                let field = u32::from(key >> 3);
                if key & 7 == 2
                    && let Some((bytes, rest)) = rest.split_at_checked(short.into())
                {
                    self.rest = rest;
                    return Ok(Some((field, WireValue::Bytes(bytes))));
                } else if key & 7 == 0 {
                    self.rest = rest;
                    return Ok(Some((field, WireValue::Varint(short.into()))));
                }
            }
            _ => {}
        }
        self.any_field()
    }

    fn any_field(&mut self) -> Result<Option<(u32, WireValue<'a>)>, DecodeError> {
        loop {
            if self.rest.is_empty() {
                return Ok(None);
            }
            let (field, kind) = self.key()?;
            match kind {
                0 => return Ok(Some((field, WireValue::Varint(self.varint()?)))),
                1 => {
                    return Ok(Some((
                        field,
                        WireValue::Fixed64(u64::from_le_bytes(self.array()?)),
                    )));
                }
                2 => return Ok(Some((field, WireValue::Bytes(self.bytes()?)))),
                3 => self.skip_group(field)?,
                5 => {
                    return Ok(Some((
                        field,
                        WireValue::Fixed32(u32::from_le_bytes(self.array()?)),
                    )));
                }
                _ => {
                    return Err(DecodeError::wire(format!(
                        "field {field} has wire type {kind}, which is invalid"
                    )));
                }
            }
        }
    }

    #[inline]
    fn key(&mut self) -> Result<(u32, u8), DecodeError> {
        let key = self.varint()?;
        let field = u32::try_from(key >> 3).ok().filter(|field| *field != 0);
        let field = field
            .ok_or_else(|| DecodeError::wire(format!("{} is not a field number", key >> 3)))?;
        Ok((field, (key & 7) as u8))
    }

    #[inline]
    fn varint(&mut self) -> Result<u64, DecodeError> {
        let mut value = 0u64;
        for (n, &byte) in self.rest.iter().take(10).enumerate() {
            value |= u64::from(byte & 0x7f) << (7 * n);
            if byte < 0x80 {
                if n == 9 && byte > 1 {
                    break;
                }
                self.rest = &self.rest[n + 1..];
                return Ok(value);
            }
        }
        Err(DecodeError::wire(if self.rest.len() < 10 {
            "truncated number"
        } else {
            "a number is longer than 64 bits"
        }))
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], DecodeError> {
        let Some((head, rest)) = self.rest.split_first_chunk::<N>() else {
            return Err(DecodeError::wire("it ends within a number"));
        };
        self.rest = rest;
        Ok(*head)
    }

    fn bytes(&mut self) -> Result<&'a [u8], DecodeError> {
        let length = self.varint()?;
        let head =
            usize::try_from(length).ok().and_then(|length| self.rest.split_at_checked(length));
        let Some((head, rest)) = head else {
            return Err(DecodeError::wire(format!(
                "a field has a length of {length} bytes, but only {} are left",
                self.rest.len()
            )));
        };
        self.rest = rest;
        Ok(head)
    }

    /// Skips to the end of a group, without recursion.
    fn skip_group(&mut self, field: u32) -> Result<(), DecodeError> {
        const GROUPS_OPEN_MAX: usize = 100;
        let mut open = vec![field];
        while let Some(&innermost) = open.last() {
            if self.rest.is_empty() {
                return Err(DecodeError::wire("truncated group"));
            }
            let (field, kind) = self.key()?;
            match kind {
                0 => drop(self.varint()?),
                1 => drop(self.array::<8>()?),
                2 => drop(self.bytes()?),
                3 if open.len() < GROUPS_OPEN_MAX => open.push(field),
                4 if field == innermost => drop(open.pop()),
                5 => drop(self.array::<4>()?),
                _ => {
                    return Err(DecodeError::wire(
                        "groups are nested too deeply or closed in the wrong order",
                    ));
                }
            }
        }
        Ok(())
    }
}

impl<'a> WireValue<'a> {
    #[inline]
    pub(crate) fn bytes(self) -> Result<&'a [u8], DecodeError> {
        match self {
            WireValue::Bytes(bytes) => Ok(bytes),
            other => Err(other.mismatch("bytes")),
        }
    }

    /// Returns a string. Invalid UTF-8 is replaced, because the encoders of C++, PHP and Lua write
    /// any bytes and one string must not reject a whole batch.
    #[inline]
    pub(crate) fn text(self, replacements: &Replacements) -> Result<Cow<'a, str>, DecodeError> {
        let bytes = self.bytes()?;
        // `from_utf8` checks several bytes at once, and `from_utf8_lossy` each of them.
        Ok(std::str::from_utf8(bytes).map_or_else(
            |_| {
                replacements.count_text();
                String::from_utf8_lossy(bytes)
            },
            Cow::Borrowed,
        ))
    }

    #[inline]
    pub(crate) fn varint(self) -> Result<u64, DecodeError> {
        match self {
            WireValue::Varint(number) => Ok(number),
            other => Err(other.mismatch("a varint")),
        }
    }

    /// Returns a `uint32` or an enum value. Clients may sign-extend it, so only the low 32 bits are
    /// used.
    pub(crate) fn low_u32(self) -> Result<u32, DecodeError> {
        Ok(self.varint()? as u32)
    }

    pub(crate) fn fixed64(self) -> Result<u64, DecodeError> {
        match self {
            WireValue::Fixed64(number) => Ok(number),
            other => Err(other.mismatch("64 fixed bits")),
        }
    }

    pub(crate) fn fixed32(self) -> Result<u32, DecodeError> {
        match self {
            WireValue::Fixed32(number) => Ok(number),
            other => Err(other.mismatch("32 fixed bits")),
        }
    }

    fn mismatch(self, wanted: &str) -> DecodeError {
        DecodeError::wire(format!("a field has the value {self:.60?}, expected {wanted}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn all(message: &[u8]) -> Result<Vec<(u32, WireValue<'_>)>, DecodeError> {
        let mut fields = ProtobufReader::of(message);
        std::iter::from_fn(|| fields.next().transpose()).collect()
    }

    #[test]
    fn every_wire_type_is_read() {
        let message =
            [0x08, 0x96, 0x01, 0x12, 0x01, b'x', 0x19, 1, 0, 0, 0, 0, 0, 0, 0, 0x25, 2, 0, 0, 0];
        let fields = all(&message).unwrap();
        assert_eq!(
            fields,
            [
                (1, WireValue::Varint(150)),
                (2, WireValue::Bytes(b"x")),
                (3, WireValue::Fixed64(1)),
                (4, WireValue::Fixed32(2))
            ]
        );
    }

    #[test]
    fn otlp_69_groups_of_a_future_version_are_skipped() {
        // Group 5 { group 6 { 1: 7 } } then field 1.
        assert_eq!(
            all(&[0x2b, 0x33, 0x08, 0x07, 0x34, 0x2c, 0x08, 0x01]).unwrap(),
            [(1, WireValue::Varint(1))]
        );
        assert!(all(&[0x2b, 0x33, 0x2c]).is_err());
    }

    #[test]
    fn otlp_39_messages_that_end_early_are_errors() {
        for message in [
            &[0x08][..],
            &[0x08, 0x80],
            &[0x12, 0x05, b'x'],
            &[0x19, 1, 2],
            &[0x00, 0x00],
            &[0x0f],
            &[0x08; 1],
        ] {
            assert!(all(message).is_err(), "{message:?}");
        }
        assert!(all(&[&[0x08][..], &[0xff; 10]].concat()).is_err());
    }
}

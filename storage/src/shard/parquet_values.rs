//! Reads single values from Parquet's encodings.
//!
//! For a few rows of a page, setting up decoders and skipping the other rows would cost more than
//! reading the rows. Here the position of a value is computed if the encoding allows it, otherwise
//! whole runs are skipped. Positions must be requested in ascending order.

use std::ops::Range;

use parquet::errors::{ParquetError, Result};

/// Numbers of a few bits in runs: one repeated number, or several packed ones (Parquet's "RLE /
/// bit-packing hybrid").
#[derive(Clone, Debug)]
pub(super) struct RleBitPacked<'a> {
    /// The bytes after the current run.
    rest: &'a [u8],
    number_bits: u32,
    run: Run<'a>,
    /// The first position of the current run; below, the one after its last.
    start: usize,
    end: usize,
}

#[derive(Clone, Copy, Debug)]
enum Run<'a> {
    Repeated(u64),
    Packed(&'a [u8]),
}

impl<'a> RleBitPacked<'a> {
    pub(super) fn new(bytes: &'a [u8], number_bits: u32) -> Result<RleBitPacked<'a>> {
        if number_bits > u32::BITS {
            return Err(malformed("numbers in runs are wider than 32 bits"));
        }
        Ok(RleBitPacked { rest: bytes, number_bits, run: Run::Repeated(0), start: 0, end: 0 })
    }

    /// The number at a position.
    #[inline]
    pub(super) fn get(&mut self, place: usize) -> Result<u64> {
        while place >= self.end {
            self.advance()?;
        }
        Ok(match self.run {
            Run::Repeated(number) => number,
            Run::Packed(bytes) => {
                bits(bytes, (place - self.start) * self.number_bits as usize, self.number_bits)
            }
        })
    }

    /// Calls the visitor with the number at each of some positions.
    #[inline]
    pub(super) fn for_each(
        &mut self,
        places: Range<usize>,
        mut take: impl FnMut(u64),
    ) -> Result<()> {
        let (mut place, width) = (places.start, self.number_bits);
        while place < places.end {
            let first = self.get(place)?;
            let within = place - self.start..self.end.min(places.end) - self.start;
            place += within.len();
            match self.run {
                Run::Repeated(_) => within.for_each(|_| take(first)),
                Run::Packed(bytes) => {
                    within.for_each(|at| take(bits(bytes, at * width as usize, width)));
                }
            }
        }
        Ok(())
    }

    /// The positions of the zeros among the first `count` numbers of one bit. It may stop when it
    /// has `wanted` of them.
    pub(super) fn zeros(mut self, count: usize, wanted: usize) -> Result<Vec<u32>> {
        let mut found = Vec::with_capacity(wanted.min(count) + 8);
        while self.end < count && found.len() < wanted {
            self.advance()?;
            match self.run {
                Run::Repeated(0) => found.extend(self.start as u32..self.end.min(count) as u32),
                Run::Repeated(_) => {}
                Run::Packed(bytes) => {
                    for (first, byte) in (self.start as u32..).step_by(8).zip(bytes) {
                        let mut zeros = !byte;
                        while zeros != 0 {
                            found.push(first + zeros.trailing_zeros());
                            zeros &= zeros - 1;
                        }
                    }
                }
            }
        }
        // The last byte is filled up with zeros.
        found.truncate(found.partition_point(|place| (*place as usize) < count));
        Ok(found)
    }

    /// Calls the visitor with ascending ranges of positions, among the first `count` numbers, that
    /// match.
    pub(super) fn places_passing(
        &mut self,
        count: usize,
        passing: &MatchingCodes,
        take: &mut dyn FnMut(Range<usize>),
    ) -> Result<()> {
        while self.end < count {
            self.advance()?;
            let places = self.start..self.end.min(count);
            match self.run {
                Run::Repeated(code) if passing.verdict(code)? => take(places),
                Run::Repeated(_) => {}
                Run::Packed(bytes) => passing.packed(bytes, self.number_bits, places, take)?,
            }
        }
        Ok(())
    }

    fn advance(&mut self) -> Result<()> {
        let header = varint(&mut self.rest)?;
        let count = usize::try_from(header >> 1)?;
        let length = if header & 1 == 1 {
            let bytes = count.saturating_mul(self.number_bits as usize).min(self.rest.len());
            self.run = Run::Packed(take(&mut self.rest, bytes)?);
            count.saturating_mul(8)
        } else {
            let bytes = take(&mut self.rest, self.number_bits.div_ceil(8) as usize)?;
            self.run = Run::Repeated(bits(bytes, 0, self.number_bits));
            count
        };
        if length == 0 {
            return Err(malformed("a run is empty"));
        }
        (self.start, self.end) = (self.end, self.end.saturating_add(length));
        Ok(())
    }
}

/// The codes of a dictionary that match a test.
pub(super) struct MatchingCodes {
    /// For each code, whether it matches.
    verdicts: Vec<bool>,
    /// The matching codes, if there are few.
    few: Option<Vec<u64>>,
}

/// Up to this many codes are compared with eight packed ones at once; otherwise each is looked up.
const FEW_CODES: usize = 4;

impl MatchingCodes {
    pub(super) fn of(verdicts: Vec<bool>) -> MatchingCodes {
        let passing: Vec<u64> =
            (0..).zip(&verdicts).filter(|(_, passes)| **passes).map(|(code, _)| code).collect();
        MatchingCodes { few: (passing.len() <= FEW_CODES).then_some(passing), verdicts }
    }

    fn verdict(&self, code: u64) -> Result<bool> {
        let verdict = self.verdicts.get(usize::try_from(code).unwrap_or(usize::MAX));
        verdict.copied().ok_or_else(|| malformed("a code is not in the dictionary"))
    }

    /// Reports the matching packed codes, at positions from `places.start` on. Codes outside of the
    /// dictionary do not match.
    fn packed(
        &self,
        bytes: &[u8],
        code_bits: u32,
        places: Range<usize>,
        take: &mut dyn FnMut(Range<usize>),
    ) -> Result<()> {
        if let Some(few) = &self.few
            && (1..=8).contains(&code_bits)
        {
            compare_eights(bytes, code_bits, few, places, take);
            return Ok(());
        }
        for (at, place) in places.enumerate() {
            if self.verdict(bits(bytes, at * code_bits as usize, code_bits))? {
                take(place..place + 1);
            }
        }
        Ok(())
    }
}

/// Compares eight packed codes at once with a few: eight codes take as many bytes as one takes
/// bits.
fn compare_eights(
    bytes: &[u8],
    code_bits: u32,
    few: &[u64],
    places: Range<usize>,
    take: &mut dyn FnMut(Range<usize>),
) {
    // Masks for each of the eight codes: its lowest bit, its highest, and those below the highest.
    let lowest = (0..8).fold(0, |all, at| all | 1_u64 << (at * code_bits));
    let highest = lowest << (code_bits - 1);
    let below = highest - lowest;
    let of_few: Vec<u64> =
        few.iter().filter(|code| *code >> code_bits == 0).map(|code| lowest * code).collect();
    let all = u64::MAX >> (u64::BITS - 8 * code_bits);
    let mut rest = bytes;
    for start in places.clone().step_by(8) {
        // The read includes bytes after the eight codes, because copying the exact number of bytes
        // would cost more than the comparison.
        let word = match rest.first_chunk() {
            Some(word) => u64::from_le_bytes(*word) & all,
            None if rest.is_empty() => return,
            None => {
                let mut word = [0; 8];
                word[..rest.len()].copy_from_slice(rest);
                u64::from_le_bytes(word) & all
            }
        };
        rest = rest.get(code_bits as usize..).unwrap_or_default();
        let mut hits = 0;
        for wanted in &of_few {
            // The sum sets the highest bit if a lower one differs, and does not carry into the next
            // code.
            let differs = word ^ wanted;
            hits |= !(((differs & below) + below) | differs) & highest;
        }
        while hits > 0 {
            let place = start + (hits.trailing_zeros() / code_bits) as usize;
            if place < places.end {
                take(place..place + 1);
            }
            hits &= hits - 1;
        }
    }
}

/// Maps the rows of a page to the positions of their values.
#[derive(Debug)]
pub(super) enum DefinitionLevels<'a> {
    /// Every row has a value.
    All,
    /// Rows whose level is one have a value.
    Some {
        levels: RleBitPacked<'a>,
        /// The number of values before the current run.
        before: usize,
    },
}

impl<'a> DefinitionLevels<'a> {
    /// Parses levels that are zero or one.
    pub(super) fn of_levels(bytes: &'a [u8]) -> Result<DefinitionLevels<'a>> {
        Ok(DefinitionLevels::Some { levels: RleBitPacked::new(bytes, 1)?, before: 0 })
    }

    /// The position of a row's value.
    pub(super) fn place(&mut self, row: usize) -> Result<Option<usize>> {
        let DefinitionLevels::Some { levels, before } = self else { return Ok(Some(row)) };
        while row >= levels.end {
            *before += levels.run.ones(levels.end - levels.start);
            levels.advance()?;
        }
        let within = row - levels.start;
        Ok(match levels.run {
            Run::Repeated(0) => None,
            Run::Repeated(_) => Some(*before + within),
            Run::Packed(bytes) if bits(bytes, within, 1) == 0 => None,
            Run::Packed(_) => Some(*before + levels.run.ones(within)),
        })
    }
}

impl DefinitionLevels<'_> {
    /// How many of the first rows have a value.
    pub(super) fn values(&self, rows: usize) -> Result<usize> {
        let DefinitionLevels::Some { levels, .. } = self else { return Ok(rows) };
        let (mut levels, mut values) = (levels.clone(), 0);
        while levels.end < rows {
            levels.advance()?;
            values += levels.run.ones(levels.end.min(rows) - levels.start);
        }
        Ok(values)
    }

    /// Calls the visitor with the rows for ascending positions of values.
    pub(super) fn each_row(
        self,
        places: impl Iterator<Item = usize>,
        take: &mut dyn FnMut(usize),
    ) -> Result<()> {
        let DefinitionLevels::Some { mut levels, .. } = self else {
            places.for_each(take);
            return Ok(());
        };
        let (mut places, mut before) = (places.peekable(), 0);
        while places.peek().is_some() {
            levels.advance()?;
            let after = before + levels.run.ones(levels.end - levels.start);
            match levels.run {
                Run::Repeated(_) => {
                    while let Some(place) = places.next_if(|place| *place < after) {
                        take(levels.start + place - before);
                    }
                }
                Run::Packed(bytes) => {
                    for (row, byte) in (levels.start..).step_by(8).zip(bytes) {
                        let behind = before + byte.count_ones() as usize;
                        while let Some(place) = places.next_if(|place| *place < behind) {
                            let left =
                                (before..place).fold(*byte, |left, _| left & left.wrapping_sub(1));
                            take(row + left.trailing_zeros() as usize);
                        }
                        before = behind;
                    }
                }
            }
            before = after;
        }
        Ok(())
    }
}

impl Run<'_> {
    /// How many of the first `count` numbers are one.
    fn ones(&self, count: usize) -> usize {
        match self {
            Run::Repeated(0) => 0,
            Run::Repeated(_) => count,
            Run::Packed(bytes) => {
                let (words, _) = bytes[..(count / 8).min(bytes.len())].as_chunks();
                let whole: u32 =
                    words.iter().map(|word| u64::from_le_bytes(*word).count_ones()).sum();
                let counted = 64 * words.len();
                let rest = bits(bytes, counted, (count - counted).min(63) as u32).count_ones();
                (whole + rest) as usize
            }
        }
    }
}

/// The values of a page, without nulls.
#[derive(Debug)]
pub(super) enum Values<'a> {
    /// Values of a fixed length in bytes.
    Fixed(&'a [u8], usize),
    /// The first bytes of all values, then their second ones, and so on (`BYTE_STREAM_SPLIT`).
    Split(&'a [u8], usize),
    /// Numbers that are already decoded.
    Numbers(Vec<u64>),
    /// One bit each.
    Bits(&'a [u8]),
    /// Texts, each after its length.
    Texts(ByteArrayValues<'a>),
    /// Dictionary codes.
    Codes(RleBitPacked<'a>),
}

impl<'a> Values<'a> {
    /// Parses codes, which follow a byte with their bit width. If every value is null there are no
    /// bytes at all.
    pub(super) fn codes(bytes: &'a [u8]) -> Result<Values<'a>> {
        let (number_bits, runs) = bytes.split_first().unwrap_or((&0, &[]));
        Ok(Values::Codes(RleBitPacked::new(runs, u32::from(*number_bits))?))
    }

    /// The number, or the dictionary code, at a position.
    pub(super) fn number(&mut self, place: usize) -> Result<u64> {
        match self {
            Values::Fixed(bytes, width) => Ok(little_endian(fixed(bytes, *width, place)?)),
            Values::Split(bytes, width) => {
                let count = bytes.len() / *width;
                if place >= count {
                    return Err(ends_early());
                }
                Ok((0..*width).fold(0, |number, byte| {
                    number | u64::from(bytes[byte * count + place]) << (8 * byte)
                }))
            }
            Values::Numbers(numbers) => numbers.get(place).copied().ok_or_else(ends_early),
            Values::Bits(bytes) => match bytes.get(place / 8) {
                Some(byte) => Ok(u64::from(byte >> (place % 8) & 1)),
                None => Err(ends_early()),
            },
            Values::Codes(runs) => runs.get(place),
            Values::Texts(_) => Err(malformed("it has texts where numbers are required")),
        }
    }

    /// The bytes at a position.
    #[inline]
    pub(super) fn bytes(&mut self, place: usize) -> Result<&'a [u8]> {
        match self {
            Values::Fixed(bytes, width) => fixed(bytes, *width, place),
            Values::Texts(texts) => texts.get(place),
            _ => Err(malformed("it has numbers where bytes are required")),
        }
    }
}

/// Texts, each after its length in four bytes.
#[derive(Debug)]
pub(super) struct ByteArrayValues<'a> {
    /// The bytes from the text at `next` on.
    rest: &'a [u8],
    next: usize,
}

impl<'a> ByteArrayValues<'a> {
    pub(super) fn new(bytes: &'a [u8]) -> ByteArrayValues<'a> {
        ByteArrayValues { rest: bytes, next: 0 }
    }

    /// The text at a position; an error if it was already skipped.
    #[inline]
    fn get(&mut self, place: usize) -> Result<&'a [u8]> {
        let passed = place
            .checked_sub(self.next)
            .ok_or_else(|| malformed("a text was requested that is already skipped"))?;
        let mut rest = self.rest;
        for _ in 0..passed {
            let length = rest.first_chunk().map(|length| u32::from_le_bytes(*length) as usize);
            rest = length.and_then(|length| rest.get(4 + length..)).ok_or_else(ends_early)?;
        }
        (self.rest, self.next) = (rest, place);
        self.next()
    }

    /// The next text.
    #[inline]
    pub(super) fn next(&mut self) -> Result<&'a [u8]> {
        let (length, rest) = self.rest.split_first_chunk().ok_or_else(ends_early)?;
        (self.rest, self.next) = (rest, self.next + 1);
        take(&mut self.rest, u32::from_le_bytes(*length) as usize)
    }
}

/// Decodes the first `count` numbers of delta-encoded blocks (`DELTA_BINARY_PACKED`).
pub(super) fn sums(mut bytes: &[u8], count: usize) -> Result<Vec<u64>> {
    let block = usize::try_from(varint(&mut bytes)?)?;
    let parts = usize::try_from(varint(&mut bytes)?)?;
    let part = block
        .checked_div(parts)
        .filter(|part| *part > 0)
        .ok_or_else(|| malformed("a block of differences has no parts"))?;
    let count = count.min(usize::try_from(varint(&mut bytes)?)?);
    let mut number = zigzag(varint(&mut bytes)?);
    let mut numbers = Vec::with_capacity(count);
    numbers.push(number);
    while numbers.len() < count {
        let smallest = zigzag(varint(&mut bytes)?);
        for width in take(&mut bytes, parts)? {
            let wanted = part.min(count.saturating_sub(numbers.len()));
            if wanted == 0 {
                break;
            }
            let width = u32::from(*width).min(u64::BITS);
            let packed_bytes = (part.saturating_mul(width as usize) / 8).min(bytes.len());
            // With the bytes that follow, so that the last numbers are also read as whole words.
            let packed = bytes;
            take(&mut bytes, packed_bytes)?;
            let start = numbers.len();
            numbers.resize(start + wanted, 0);
            for (at, slot) in numbers[start..].iter_mut().enumerate() {
                number = number.wrapping_add(smallest.wrapping_add(bits(
                    packed,
                    at * width as usize,
                    width,
                )));
                *slot = number;
            }
        }
    }
    Ok(numbers)
}

/// Removes and returns the first bytes.
#[inline]
pub(super) fn take<'a>(bytes: &mut &'a [u8], count: usize) -> Result<&'a [u8]> {
    let (first, rest) = bytes.split_at_checked(count).ok_or_else(ends_early)?;
    *bytes = rest;
    Ok(first)
}

/// Removes and returns the levels at the start of a page, which follow their length in four bytes.
pub(super) fn take_levels<'a>(bytes: &mut &'a [u8]) -> Result<&'a [u8]> {
    let length = little_endian(take(bytes, 4)?);
    take(bytes, usize::try_from(length)?)
}

/// A number of at most eight bytes.
fn little_endian(bytes: &[u8]) -> u64 {
    bytes.iter().rev().fold(0, |number, byte| number << 8 | u64::from(*byte))
}

fn fixed(bytes: &[u8], width: usize, place: usize) -> Result<&[u8]> {
    let start = place.saturating_mul(width);
    bytes.get(start..start.saturating_add(width)).ok_or_else(ends_early)
}

/// `count` bits from bit `from` on, the lowest of a byte first; missing ones are zero.
#[inline]
fn bits(bytes: &[u8], from: usize, count: u32) -> u64 {
    let bytes = bytes.get(from / 8..).unwrap_or_default();
    if let Some(word) = bytes.first_chunk::<8>()
        && from as u32 % 8 + count < u64::BITS
    {
        return (u64::from_le_bytes(*word) >> (from % 8)) & ((1 << count) - 1);
    }
    let word = match bytes.first_chunk::<16>() {
        Some(word) => u128::from_le_bytes(*word),
        None => bytes.iter().rev().fold(0, |word, byte| word << 8 | u128::from(*byte)),
    };
    ((word >> (from % 8)) & ((1 << count) - 1)) as u64
}

#[inline]
pub(super) fn varint(bytes: &mut &[u8]) -> Result<u64> {
    crate::varint::take(bytes).ok_or_else(|| malformed("a number is cut off or too large"))
}

/// Decodes a signed number whose lowest bit is its sign.
pub(super) fn zigzag(number: u64) -> u64 {
    (number >> 1) ^ (number & 1).wrapping_neg()
}

fn ends_early() -> ParquetError {
    malformed("it ends before the requested rows")
}

pub(super) fn malformed(what: &str) -> ParquetError {
    ParquetError::General(format!("a page cannot be decoded: {what}"))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Encodes runs of numbers in Parquet's format, each repeated, or packed with the following
    /// ones.
    fn in_runs(runs: &[(u32, usize, bool)], number_bits: u32) -> (Vec<u8>, Vec<u32>) {
        let (mut bytes, mut numbers) = (Vec::new(), Vec::new());
        for &(number, count, is_packed) in runs {
            if is_packed {
                let of_run: Vec<u32> = (0..count as u32 * 8)
                    .map(|at| (number + at * 7) % (1 << number_bits))
                    .collect();
                bytes.push((count as u8) << 1 | 1);
                let all = of_run.iter().rev().fold(Vec::new(), |mut bits: Vec<bool>, number| {
                    bits.extend((0..number_bits).rev().map(|bit| number >> bit & 1 == 1));
                    bits
                });
                bytes
                    .extend(all.rchunks(8).map(|byte| {
                        byte.iter().fold(0_u8, |byte, bit| byte << 1 | u8::from(*bit))
                    }));
                numbers.extend(of_run);
            } else {
                bytes.push((count as u8) << 1);
                bytes.extend_from_slice(&number.to_le_bytes()[..number_bits.div_ceil(8) as usize]);
                numbers.extend(std::iter::repeat_n(number, count));
            }
        }
        (bytes, numbers)
    }

    fn runs(number_bits: u32) -> impl Strategy<Value = Vec<(u32, usize, bool)>> {
        prop::collection::vec((0..1_u32 << number_bits, 1..9_usize, any::<bool>()), 1..12)
    }

    proptest! {
        #[test]
        fn places_that_pass_are_those_whose_numbers_do(
            (number_bits, runs) in (0..11_u32).prop_flat_map(|number_bits| (Just(number_bits), runs(number_bits))),
            cut in 0..8_usize,
            every in 1..5_usize,
        ) {
            let (bytes, numbers) = in_runs(&runs, number_bits);
            let count = numbers.len().saturating_sub(cut);
            let passing = MatchingCodes::of((0..1_usize << number_bits).map(|code| code.is_multiple_of(every)).collect());
            let mut found = Vec::new();
            RleBitPacked::new(&bytes, number_bits).unwrap().places_passing(count, &passing, &mut |places| found.extend(places)).unwrap();
            let expected: Vec<usize> = (0..count).filter(|place| (numbers[*place] as usize).is_multiple_of(every)).collect();
            prop_assert_eq!(found, expected);
            let (mut later, skipped) = (Vec::new(), every.min(count));
            RleBitPacked::new(&bytes, number_bits).unwrap().for_each(skipped..count, |it| later.push(it as u32)).unwrap();
            prop_assert_eq!(later, &numbers[skipped..count]);
            let mut one_by_one = RleBitPacked::new(&bytes, number_bits).unwrap();
            for (place, number) in numbers.iter().enumerate() {
                prop_assert_eq!(one_by_one.get(place).unwrap(), u64::from(*number));
            }
        }

        #[test]
        fn rows_of_places_are_those_where_the_values_stand(
            runs in runs(1),
            cut in 0..8_usize,
            every in 1..5_usize,
        ) {
            let (bytes, levels) = in_runs(&runs, 1);
            let rows = levels.len().saturating_sub(cut);
            let present: Vec<usize> = (0..rows).filter(|row| levels[*row] == 1).collect();
            let zeros = RleBitPacked::new(&bytes, 1).unwrap().zeros(rows, rows).unwrap();
            prop_assert!(zeros.into_iter().eq((0..rows as u32).filter(|row| levels[*row as usize] == 0)));
            let presence = DefinitionLevels::of_levels(&bytes).unwrap();
            prop_assert_eq!(presence.values(rows).unwrap(), present.len());
            let mut found = Vec::new();
            presence
                .each_row((0..present.len()).step_by(every), &mut |row| found.push(row))
                .unwrap();
            prop_assert_eq!(found, present.iter().copied().step_by(every).collect::<Vec<_>>());
        }
    }

    #[test]
    fn a_code_that_no_dictionary_has_never_passes_and_is_refused_where_it_is_looked_up() {
        for (number_bits, code) in [(3, 7_u32), (8, 200), (9, 400)] {
            for is_packed in [true, false] {
                let (bytes, _) = in_runs(&[(code, 1, is_packed)], number_bits);
                let passing = MatchingCodes::of([true, false, true, true, true, true].to_vec());
                assert!(
                    RleBitPacked::new(&bytes, number_bits)
                        .unwrap()
                        .places_passing(1, &passing, &mut |_| ())
                        .is_err(),
                    "{number_bits} {is_packed}"
                );
                let mut found = 0;
                let few = MatchingCodes::of([true, false].to_vec());
                let compared = RleBitPacked::new(&bytes, number_bits).unwrap().places_passing(
                    1,
                    &few,
                    &mut |_| found += 1,
                );
                assert_eq!(
                    (compared.is_ok(), found),
                    (is_packed && number_bits <= 8, 0),
                    "{number_bits} {is_packed}"
                );
            }
        }
    }
}

//! Fixes checksums in damaged files. Otherwise the checksums would be the only tested part. The
//! formats are described in `docs/internals/file-format.md`.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use memchr::memmem;

/// The input without its first byte, which determines whether the checksums are fixed.
pub(crate) fn chosen(input: &[u8], fix: fn(&mut [u8])) -> Option<Vec<u8>> {
    let (first, rest) = input.split_first()?;
    let mut bytes = rest.to_vec();
    if first % 2 == 1 {
        fix(&mut bytes);
    }
    Some(bytes)
}

fn u32_at(bytes: &[u8], at: usize) -> usize {
    bytes
        .get(at..at + 4)
        .map_or(0, |four| u32::from_le_bytes(four.try_into().expect("four bytes")) as usize)
}

fn put(bytes: &mut [u8], at: usize, number: u32) {
    if let Some(place) = bytes.get_mut(at..at + 4) {
        place.copy_from_slice(&number.to_le_bytes());
    }
}

const FRAME_HEADER_BYTES: usize = 72;

/// Fixes the frames of a log file.
pub(crate) fn log(bytes: &mut [u8]) {
    let frames: Vec<usize> = memmem::find_iter(bytes, b"NDLF").collect();
    for (number, &start) in frames.iter().enumerate() {
        let Some(room) =
            frames.get(number + 1).unwrap_or(&bytes.len()).checked_sub(start + FRAME_HEADER_BYTES)
        else {
            continue;
        };
        if u32_at(bytes, start + 28) > bytes.len() - start - FRAME_HEADER_BYTES {
            put(bytes, start + 28, room as u32);
        }
        let payload = start + FRAME_HEADER_BYTES;
        let sum = crc32fast::hash(&bytes[payload..payload + u32_at(bytes, start + 28)]);
        put(bytes, start + 36, sum);
        let sum = crc32fast::hash(&bytes[start..start + 68]);
        put(bytes, start + 68, sum);
    }
}

const BLOCK_BYTES: usize = 4096;

/// Fixes the number, the lengths and the checksums in a file of the id index.
pub(crate) fn run(bytes: &mut [u8]) {
    let is_short = bytes.get(4) == Some(&2);
    let header = if is_short { 56 } else { 80 };
    if bytes.len() < header {
        return;
    }
    bytes[8..16].copy_from_slice(&1_u64.to_le_bytes());
    let (blocks, ranges) = (u32_at(bytes, 24), u32_at(bytes, 40));
    let key_bytes = if is_short || bytes[7] == 36 { 5 } else { 6 };
    let pages = ranges.div_ceil(204);
    let (index, pages_bytes) = if is_short {
        (header + 12 * ranges, 0)
    } else {
        // An only slice, with a key for each block.
        put(bytes, 48, 1);
        bytes[64..76].copy_from_slice(&[1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0]);
        let numbers = 2 * u32_at(bytes, 52) + u32_at(bytes, 56);
        (header + 8 * numbers + 4 * pages, 4 * pages + 20 * ranges)
    };
    let tables_end = index + key_bytes * blocks;
    let first_block = tables_end + pages_bytes;
    if blocks == 0 || first_block > bytes.len() {
        let end = tables_end.min(bytes.len());
        return head_of_run(bytes, header, end);
    }
    for (page, bytes) in bytes[tables_end..first_block].chunks_mut(4 + 204 * 20).enumerate() {
        let covered =
            [&1_u64.to_le_bytes()[..], &(page as u32).to_le_bytes(), &bytes[4..]].concat();
        put(bytes, 0, crc32fast::hash(&covered));
    }
    if let Some(last) = bytes.len().checked_sub(first_block + BLOCK_BYTES * (blocks - 1)) {
        put(bytes, 28, last as u32);
    }
    for block in 0..blocks {
        let start = first_block + BLOCK_BYTES * block;
        let end = (start + BLOCK_BYTES).min(bytes.len());
        if start + 6 + key_bytes > end {
            break;
        }
        bytes.copy_within(start + 6..start + 6 + key_bytes, index + key_bytes * block);
        let covered =
            [&1_u64.to_le_bytes(), (block as u32).to_le_bytes().as_slice(), &bytes[start + 4..end]]
                .concat();
        put(bytes, start, crc32fast::hash(&covered));
    }
    head_of_run(bytes, header, tables_end);
}

fn head_of_run(bytes: &mut [u8], header: usize, tables_end: usize) {
    let sum = crc32fast::hash(&bytes[header..tables_end]);
    put(bytes, 44, sum);
    let sum = crc32fast::hash(&bytes[..header - 4]);
    put(bytes, header - 4, sum);
}

/// Returns the positive number after the first occurrence of a key.
fn number_after(bytes: &[u8], key: &str) -> Option<usize> {
    let rest = &bytes[memmem::find(bytes, key.as_bytes())? + key.len()..];
    let digits: String =
        rest.iter().map(|byte| char::from(*byte)).take_while(char::is_ascii_digit).collect();
    digits.parse().ok().filter(|number| *number > 0)
}

/// Fixes the checksum of the tail of a compound shard, which begins with its directory.
pub(crate) fn compound(bytes: &mut [u8]) {
    const KEY: &str = "\"directory\":";
    let key = memmem::rfind(bytes, KEY.as_bytes());
    if let Some(before) = key.and_then(|at| number_after(&bytes[at..], KEY)) {
        tail(bytes, before);
    }
}

/// Fixes the checksum table of a shard, and the checksum of its tail.
pub(crate) fn shard(bytes: &mut [u8]) {
    let Some(table) = memmem::rfind(bytes, b"{\"block_bytes\":") else { return };
    let number = |key: &str| number_after(&bytes[table..], key);
    let (Some(block_bytes), Some(before)) = (number("\"block_bytes\":"), number("\"bytes\":"))
    else {
        return;
    };
    let Some(sums) = memmem::find(&bytes[table..], b"\"crc32\":\"").map(|at| table + at + 9) else {
        return;
    };
    if before > bytes.len() {
        return;
    }
    let crcs: Vec<u8> = bytes[..before]
        .chunks(block_bytes)
        .flat_map(|block| crc32fast::hash(block).to_le_bytes())
        .collect();
    let text = BASE64.encode(crcs);
    if let Some(place) = bytes.get_mut(sums..sums + text.len()) {
        place.copy_from_slice(text.as_bytes());
    }
    tail(bytes, before);
}

/// Fixes the checksum of all that follows the first `before` bytes.
fn tail(bytes: &mut [u8], before: usize) {
    const TAIL: &[u8] = b"needle.tail\x18\x08";
    let Some(at) = memmem::rfind(bytes, TAIL)
        .map(|at| at + TAIL.len())
        .filter(|at| at + 8 <= bytes.len() && *at >= before)
    else {
        return;
    };
    bytes[at..at + 8].copy_from_slice(b"00000000");
    let sum = format!("{:08x}", crc32fast::hash(&bytes[before..]));
    bytes[at..at + 8].copy_from_slice(sum.as_bytes());
}

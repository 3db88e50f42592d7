//! An open file as the bytes that it contains. A compressed file is decompressed while it is read.

use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use rustix::fs::{Mode, OFlags};

use super::super::input::{self, GZIP_MAGIC, Reader, XZ_MAGIC, ZSTD_MAGIC};
use super::position::{Position, SAMPLE_BYTES, Stamp, extend_checksum};

/// So many bytes are read again whenever a file grows.
const SHORT_BYTES_MAX: u64 = 64 << 10;
/// So many are read again when it grows after a pause, or to give a position its checksum.
const SMALL_BYTES_MAX: u64 = 4 << 20;
/// After so long, the next run of a job may have written the file anew.
const PAUSE: Duration = Duration::from_secs(10);

pub(super) struct Content {
    file: Arc<File>,
    /// What was appended after it was taken is not read.
    pub(super) stamp: Stamp,
    pub(super) is_compressed: bool,
    /// The decompressor, and how many bytes it has returned.
    decoder: Option<(Reader, u64)>,
    /// The decompressed length, once it is known.
    length: Option<u64>,
    /// Whether the compressed data ends early. It may still be being written.
    pub(super) is_cut: bool,
    /// A number of bytes at the beginning, and their checksum.
    summed: (u64, u32),
}

impl Content {
    /// Opens the file that was found at `path`. It is `NotFound` if another one is there by now.
    pub(super) fn open(path: &Path, found: Stamp) -> io::Result<Content> {
        // Opening a FIFO would wait for a writer (fifo(7)).
        let flags = OFlags::RDONLY | OFlags::NONBLOCK | OFlags::CLOEXEC | OFlags::NOCTTY;
        let file = File::from(rustix::fs::open(path, flags, Mode::empty())?);
        let stamp = Stamp::of(&file.metadata()?);
        if stamp.identity != found.identity {
            return Err(io::ErrorKind::NotFound.into());
        }
        let (file, decoder, length) = (Arc::new(file), None, None);
        let mut content = Content {
            file,
            stamp,
            is_compressed: false,
            decoder,
            length,
            is_cut: false,
            summed: (0, 0),
        };
        let magic = content.read_at(0, ZSTD_MAGIC.len())?;
        let agrees = |known: &&[u8]| begin_alike(known, &magic);
        content.is_compressed =
            !magic.is_empty() && [GZIP_MAGIC, ZSTD_MAGIC, XZ_MAGIC].iter().any(agrees);
        Ok(content)
    }

    /// Takes a new stamp.
    pub(super) fn refresh(&mut self) -> io::Result<()> {
        let stamp = Stamp::of(&self.file.metadata()?);
        if stamp != self.stamp {
            (self.stamp, self.decoder, self.length, self.is_cut) = (stamp, None, None, false);
            self.summed = (0, 0);
        }
        Ok(())
    }

    /// Whether it holds a decompressor, which may take megabytes.
    pub(super) fn has_decoder(&self) -> bool {
        self.decoder.is_some()
    }

    /// Frees the decompressor. The next read decompresses the file from its beginning.
    pub(super) fn drop_decoder(&mut self) {
        self.decoder = None;
    }

    /// How many bytes it has.
    pub(super) fn length(&mut self) -> io::Result<u64> {
        if self.is_compressed && self.length.is_none() {
            self.read_at(u64::MAX, 0)?;
        }
        Ok(self.length.unwrap_or(self.stamp.bytes))
    }

    /// So many bytes from `offset` on, or fewer at the end.
    pub(super) fn read_at(&mut self, offset: u64, count: usize) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        if !self.is_compressed {
            let count = self.stamp.bytes.saturating_sub(offset).min(count as u64);
            bytes.reserve_exact(count as usize);
            self.raw(offset).take(count).read_to_end(&mut bytes)?;
            return Ok(bytes);
        }
        if self.stamp.bytes < ZSTD_MAGIC.len() as u64 {
            (self.length, self.is_cut) = (Some(0), true);
        }
        if self.length.is_some_and(|length| offset >= length) {
            return Ok(bytes);
        }
        let (mut reader, mut at) = match self.decoder.take() {
            Some((reader, at)) if at <= offset => (reader, at),
            _ => (input::decompressed(Box::new(self.raw(0).take(self.stamp.bytes)))?, 0),
        };
        while at < offset.saturating_add(count as u64) {
            let buffer = match reader.fill_buf() {
                Err(error) if error.raw_os_error().is_some() => return Err(error),
                Ok(buffer) if !buffer.is_empty() => buffer,
                end => {
                    (self.length, self.is_cut) = (Some(at), end.is_err());
                    return Ok(bytes);
                }
            };
            let skipped = offset.saturating_sub(at).min(buffer.len() as u64) as usize;
            let taken = (buffer.len() - skipped).min(count - bytes.len());
            bytes.extend_from_slice(&buffer[skipped..][..taken]);
            reader.consume(skipped + taken);
            at += (skipped + taken) as u64;
        }
        self.decoder = Some((reader, at));
        Ok(bytes)
    }

    /// The first bytes.
    pub(super) fn head(&mut self) -> io::Result<Vec<u8>> {
        self.read_at(0, SAMPLE_BYTES)
    }

    /// The last bytes before `offset`; fewer if the file ends before it.
    pub(super) fn tail(&mut self, offset: u64) -> io::Result<Vec<u8>> {
        let begin = offset.saturating_sub(SAMPLE_BYTES as u64);
        self.read_at(begin, (offset - begin) as usize)
    }

    /// The checksum of the first `length` bytes; `None` if it has fewer.
    pub(super) fn checksum(&mut self, length: u64) -> io::Result<Option<u32>> {
        const STEP_BYTES: u64 = 256 << 10;
        if self.summed.0 > length {
            self.summed = (0, 0);
        }
        while self.summed.0 < length {
            let (offset, checksum) = self.summed;
            let bytes = self.read_at(offset, (length - offset).min(STEP_BYTES) as usize)?;
            if bytes.is_empty() {
                return Ok(None);
            }
            self.summed = (offset + bytes.len() as u64, extend_checksum(checksum, &bytes));
        }
        Ok(Some(self.summed.1))
    }

    /// The same, unless much would have to be read for it.
    pub(super) fn cheap_checksum(&mut self, length: u64) -> io::Result<Option<u32>> {
        let is_cheap = length <= SMALL_BYTES_MAX || length == self.summed.0;
        if is_cheap { self.checksum(length) } else { Ok(None) }
    }

    /// Whether it has the first and the last bytes that were read for a position.
    pub(super) fn has_samples(&mut self, position: &Position) -> io::Result<bool> {
        Ok(self.read_at(0, position.head.len())? == position.head
            && self.tail(position.read)? == position.tail)
    }

    /// Whether it has all the bytes that were read for a position.
    pub(super) fn holds(&mut self, position: &Position) -> io::Result<bool> {
        Ok(self.has_samples(position)?
            && (position.checksum.is_none() || self.checksum(position.read)? == position.checksum))
    }

    /// The same for the position's own file after a change. A large one that has grown is taken to
    /// be appended to if it has the samples.
    pub(super) fn still_holds(&mut self, position: &Position) -> io::Result<bool> {
        let is_appended = position.stamp.is_some_and(|before| {
            let has_paused =
                self.stamp.modified.duration_since(before.modified).unsigned_abs() >= PAUSE;
            let compared_max = if has_paused { SMALL_BYTES_MAX } else { SHORT_BYTES_MAX };
            self.stamp.bytes > before.bytes && position.read > compared_max
        });
        // It would be sent again with every line that replaces some of its zeros.
        let is_preallocated = position.tail.ends_with(&[0; 4]);
        let has_samples = self.has_samples(position)?;
        if !has_samples || is_appended || is_preallocated || position.checksum.is_none() {
            return Ok(has_samples);
        }
        for length in (0..position.read).step_by(SMALL_BYTES_MAX as usize).skip(1) {
            self.checksum(length)?;
            // An append may be seen when it has set the time and not yet the length.
            if self.file.metadata()?.len() > self.stamp.bytes {
                return Ok(true);
            }
        }
        self.holds(position)
    }

    /// Whether it has all the bytes of `other` at its beginning.
    pub(super) fn begins_with(&mut self, other: &mut Content) -> io::Result<bool> {
        let length = other.length()?;
        let head = other.head()?;
        Ok(self.read_at(0, head.len())? == head
            && self.tail(length)? == other.tail(length)?
            && self.checksum(length)? == other.checksum(length)?)
    }

    /// All bytes, from the first one.
    pub(super) fn reader(&mut self) -> impl io::BufRead {
        const BUFFER_BYTES: usize = 64 << 10;
        io::BufReader::with_capacity(BUFFER_BYTES, ContentReader { content: self, offset: 0 })
    }

    fn raw(&self, offset: u64) -> FileReader {
        FileReader { file: Arc::clone(&self.file), offset }
    }
}

/// Whether the shorter of two heads is the beginning of the other.
pub(super) fn begin_alike(one: &[u8], other: &[u8]) -> bool {
    one.starts_with(other) || other.starts_with(one)
}

/// Reads a file with an offset of its own.
struct FileReader {
    file: Arc<File>,
    offset: u64,
}

impl Read for FileReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.file.read_at(buffer, self.offset)?;
        self.offset += count as u64;
        Ok(count)
    }
}

struct ContentReader<'c> {
    content: &'c mut Content,
    offset: u64,
}

impl Read for ContentReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let bytes = self.content.read_at(self.offset, buffer.len())?;
        buffer[..bytes.len()].copy_from_slice(&bytes);
        self.offset += bytes.len() as u64;
        Ok(bytes.len())
    }
}

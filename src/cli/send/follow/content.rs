//! An open file as the bytes that it contains. A compressed file is decompressed while it is read.

use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;

use rustix::fs::{Mode, OFlags};

use super::super::input::{self, GZIP_MAGIC, Reader, ZSTD_MAGIC};
use super::position::{Position, SAMPLE_BYTES, Stamp};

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
        let mut content =
            Content { file, stamp, is_compressed: false, decoder, length, is_cut: false };
        let magic = content.read_at(0, ZSTD_MAGIC.len())?;
        let agrees = |known: &&[u8]| begin_alike(known, &magic);
        content.is_compressed = !magic.is_empty() && [GZIP_MAGIC, ZSTD_MAGIC].iter().any(agrees);
        Ok(content)
    }

    /// Takes a new stamp.
    pub(super) fn refresh(&mut self) -> io::Result<()> {
        let stamp = Stamp::of(&self.file.metadata()?);
        if stamp != self.stamp {
            (self.stamp, self.decoder, self.length, self.is_cut) = (stamp, None, None, false);
        }
        Ok(())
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

    /// Whether it has the bytes that were read for a position.
    pub(super) fn holds(&mut self, position: &Position) -> io::Result<bool> {
        Ok(self.read_at(0, position.head.len())? == position.head
            && self.tail(position.read)? == position.tail)
    }

    /// Whether it has all the bytes of `other` at its beginning.
    pub(super) fn begins_with(&mut self, other: &mut Content) -> io::Result<bool> {
        let length = other.length()?;
        let head = other.head()?;
        Ok(self.read_at(0, head.len())? == head && self.tail(length)? == other.tail(length)?)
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

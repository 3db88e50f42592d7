//! Reads a tar or zip archive like a folder.
//!
//! A *member* is a file in an archive. One at a time is unpacked into a temporary file without a
//! name, so no path of an archive leads to the disk.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Seek};

use indicatif::ProgressBar;
use jiff::Timestamp;
use jiff::tz::{Offset, TimeZone};
use rawzip::time::ZipDateTimeKind;
use rawzip::{CompressionMethod, RECOMMENDED_BUFFER_SIZE, ZipArchive};
use tempfile::SpooledTempFile;

use super::SendCommand;
use super::detect::{self, ArchiveFormat, TAR_BLOCK_BYTES};
use super::input::{ArchiveMember, Input, Reader, Unreadable, decompressed};

/// So many archives may lie within each other.
const DEPTH_MAX: usize = 4;
/// An archive may unpack to so many times its size, or to so many bytes if that is more. Deflate
/// packs zeros about 1,000 times (<https://zlib.net/zlib_tech.html>).
const RATIO_MAX: u64 = 500;
const UNPACKED_BYTES_ALLOWED: u64 = 1 << 30;
/// A smaller member stays in memory.
const MEMORY_BYTES_MAX: usize = 16 << 20;

/// Takes a file that is no archive, or the reason why a file cannot be read.
pub(super) type VisitFile<'v> =
    dyn FnMut(&Input, anyhow::Result<Reader>) -> anyhow::Result<()> + 'v;

/// Opens an input, and passes it on. Of an archive, it passes on the members.
pub(super) fn for_each_file(
    command: &SendCommand,
    input: &Input,
    progress: &ProgressBar,
    visit: &mut VisitFile<'_>,
) -> anyhow::Result<()> {
    let packed_bytes = input.metadata.as_ref().map_or(0, |file| file.len());
    let bytes_max = UNPACKED_BYTES_ALLOWED.max(packed_bytes.saturating_mul(RATIO_MAX));
    let mut unpacker = Unpacker { command, progress, visit, bytes_max, unpacked_bytes: 0 };
    match unpacker.read(input, input.open(progress), 0) {
        Ok(()) => Ok(()),
        Err(UnpackError::Visitor(error)) => Err(error),
        Err(error) => visit(input, Err(Unreadable::new(&input.name(), error).into())),
    }
}

#[derive(Debug, thiserror::Error)]
enum UnpackError {
    #[error("cannot be unpacked: {0}")]
    Io(#[from] io::Error),
    #[error("cannot be unpacked: {0}")]
    Zip(#[from] rawzip::Error),
    #[error("unpacks to more than {} MiB: unpack it yourself, and name the folder", .0 >> 20)]
    TooLarge(u64),
    #[error("has archives more than {DEPTH_MAX} deep: unpack it yourself, and name the folder")]
    TooDeep,
    #[error(transparent)]
    Visitor(anyhow::Error),
}

/// Reads one input, with all archives in it.
struct Unpacker<'u, 'v> {
    command: &'u SendCommand,
    progress: &'u ProgressBar,
    visit: &'u mut VisitFile<'v>,
    bytes_max: u64,
    unpacked_bytes: u64,
}

impl Unpacker<'_, '_> {
    /// Reads a file that lies in `depth` archives. Damage ends only this file, and a limit all.
    fn read(
        &mut self,
        input: &Input,
        opened: anyhow::Result<Reader>,
        depth: usize,
    ) -> Result<(), UnpackError> {
        let detected = opened.and_then(|mut reader| {
            Ok((detect::archive_format(self.command, input, &mut reader)?, reader))
        });
        let unpacked = match detected {
            Ok((Some(_), _)) if depth == DEPTH_MAX => Err(UnpackError::TooDeep),
            Ok((Some(ArchiveFormat::Tar), reader)) => self.read_tar(input, reader, depth),
            Ok((Some(ArchiveFormat::Zip), reader)) => self.read_zip(input, reader, depth),
            plain => (self.visit)(input, plain.map(|it| it.1)).map_err(UnpackError::Visitor),
        };
        self.report_damage(input, unpacked)
    }

    fn report_damage(
        &mut self,
        input: &Input,
        outcome: Result<(), UnpackError>,
    ) -> Result<(), UnpackError> {
        let Err(damage @ (UnpackError::Io(_) | UnpackError::Zip(_))) = outcome else {
            return outcome;
        };
        let error = Unreadable::new(&input.name(), damage);
        (self.visit)(input, Err(error.into())).map_err(UnpackError::Visitor)
    }

    fn read_tar(
        &mut self,
        input: &Input,
        mut reader: Reader,
        depth: usize,
    ) -> Result<(), UnpackError> {
        // The crate refuses the header of `tar --label`, which has no size.
        let first = reader.fill_buf()?.get(..TAR_BLOCK_BYTES).map(tar::Header::from_byte_slice);
        if first.is_some_and(|header| header.entry_type().as_byte() == b'V') {
            reader.consume(TAR_BLOCK_BYTES);
        }

        let mut archive = tar::Archive::new(reader);
        // Another archive may follow the end of one, and so does the checksum of a compressed file.
        archive.set_ignore_zeros(true);
        for entry in archive.entries()? {
            let mut entry = entry?;
            self.count(entry.size())?;
            let kind = entry.header().entry_type();
            let seconds = entry.header().mtime().ok().and_then(|it| i64::try_from(it).ok());
            let modified = seconds.and_then(|seconds| Timestamp::from_second(seconds).ok());
            let name = open_sparse(&mut entry)?.unwrap_or_else(|| entry.path_bytes().into_owned());
            if (kind.is_file() || kind.is_contiguous() || kind.is_gnu_sparse())
                && let Some(member) =
                    input.member(&name, ArchiveMember { modified, is_exact: true })
            {
                self.read_member(&member, &mut entry, depth)?;
            }
        }
        Ok(())
    }

    /// The list of members stands at the end, so a zip archive cannot be read as a stream.
    fn read_zip(&mut self, input: &Input, reader: Reader, depth: usize) -> Result<(), UnpackError> {
        let mut buffer = vec![0; RECOMMENDED_BUFFER_SIZE];
        let archive = ZipArchive::from_seekable(self.seekable(input, reader)?, &mut buffer)?;
        let (mut entries, mut members) = (archive.entries(&mut buffer), Vec::new());
        while let Some(entry) = entries.next_entry()? {
            self.count(entry.uncompressed_size_hint())?;

            // Compress-Archive of Windows PowerShell 5.1 separates folders with backslashes.
            let mut name = entry.file_path().as_bytes().to_vec();
            name.iter_mut().filter(|byte| **byte == b'\\').for_each(|byte| *byte = b'/');
            let is_file = !name.ends_with(b"/") && !entry.mode().is_symlink();
            let modified = latest_time(entry.last_modified());
            let member = input.member(&name, ArchiveMember { modified, is_exact: false });
            let member = member.filter(|_| is_file);
            let method = (!entry.flags().is_encrypted()).then_some(entry.compression_method());
            members.extend(member.map(|member| (member, entry.wayfinder(), method)));
        }

        for (member, position, method) in members {
            let outcome = archive.get_entry(position).map_err(UnpackError::Zip).and_then(|entry| {
                // This reader also fails if a member is longer than its entry says.
                let mut content = entry.verifying_reader(decoder(method, entry.reader())?);
                self.read_member(&member, &mut content, depth)
            });
            self.report_damage(&member, outcome)?;
        }
        Ok(())
    }

    /// The file itself if it is the zip archive, or else a copy of what `reader` returns.
    fn seekable(
        &mut self,
        input: &Input,
        reader: Reader,
    ) -> Result<Box<dyn Seekable>, UnpackError> {
        let is_on_disk = input.metadata.as_ref().is_some_and(|it| it.is_file());
        if let Some(path) = input.path.as_ref().filter(|_| is_on_disk) {
            let mut file = BufReader::new(File::open(path)?);
            if ArchiveFormat::of_head(file.fill_buf()?).is_some() {
                return Ok(Box::new(self.progress.wrap_read(file.into_inner())));
            }
        }
        let mut copy = SpooledTempFile::new(MEMORY_BYTES_MAX);
        let bytes = io::copy(&mut reader.take(self.bytes_max + 1), &mut copy)?;
        self.count(bytes)?;
        Ok(Box::new(copy))
    }

    /// Of a damaged member, it reads the part before the damage.
    fn read_member(
        &mut self,
        member: &Input,
        content: &mut dyn Read,
        depth: usize,
    ) -> Result<(), UnpackError> {
        let mut copy = SpooledTempFile::new(MEMORY_BYTES_MAX);
        let copied = io::copy(content, &mut copy);
        copy.rewind()?;
        let opened = decompressed(Box::new(copy));
        let opened = opened.map_err(|error| Unreadable::new(&member.name(), error).into());
        self.read(member, opened, depth + 1)?;
        Ok(copied.map(drop)?)
    }

    /// Counts bytes before they are unpacked.
    fn count(&mut self, bytes: u64) -> Result<(), UnpackError> {
        self.unpacked_bytes = self.unpacked_bytes.saturating_add(bytes);
        if self.unpacked_bytes > self.bytes_max {
            return Err(UnpackError::TooLarge(self.bytes_max));
        }
        Ok(())
    }
}

/// If an entry is a sparse file of the pax format, returns its name and skips the map of its holes.
/// The parts between them are the lines of a log. The map is a count, and two numbers for each
/// part, in whole blocks (GNU tar's manual, "PAX Format, Version 1.0").
fn open_sparse(entry: &mut tar::Entry<'_, Reader>) -> io::Result<Option<Vec<u8>>> {
    let (mut name, mut has_map) = (None, false);
    for extension in entry.pax_extensions()?.into_iter().flatten().flatten() {
        match extension.key_bytes() {
            b"GNU.sparse.name" => name = Some(extension.value_bytes().to_vec()),
            b"GNU.sparse.major" => has_map = true,
            _ => {}
        }
    }
    if has_map {
        let mut block = [0; TAR_BLOCK_BYTES];
        entry.read_exact(&mut block)?;
        let count = String::from_utf8_lossy(&block).lines().next().and_then(|it| it.parse().ok());
        let count: usize = count.ok_or_else(|| io::Error::other("the map of a file is damaged"))?;
        let mut lines = memchr::memchr_iter(b'\n', &block).count();
        while lines <= count.saturating_mul(2) {
            entry.read_exact(&mut block)?;
            lines += memchr::memchr_iter(b'\n', &block).count();
        }
    }
    Ok(name)
}

trait Seekable: Read + Seek {}

impl<T: Read + Seek> Seekable for T {}

/// Decompresses a member of a zip archive. An encrypted one has no `method`.
fn decoder<'r>(
    method: Option<CompressionMethod>,
    packed: impl Read + 'r,
) -> io::Result<Box<dyn Read + 'r>> {
    let refuse = |why: &str| Err(io::Error::other(format!("{why}: unpack it yourself")));
    match method {
        Some(CompressionMethod::STORE) => Ok(Box::new(packed)),
        Some(CompressionMethod::DEFLATE) => Ok(Box::new(flate2::read::DeflateDecoder::new(packed))),
        Some(CompressionMethod::DEFLATE64) => {
            Ok(Box::new(deflate64::Deflate64Decoder::new(packed)))
        }
        Some(CompressionMethod::ZSTD) => Ok(Box::new(zstd::Decoder::new(packed)?)),
        Some(other) => refuse(&format!("the compression {other} is not supported")),
        None => refuse("it is encrypted"),
    }
}

/// The latest moment that a time of a zip archive can stand for. It may be local, without a zone
/// (PKWARE, APPNOTE.TXT, 4.4.6).
fn latest_time(time: ZipDateTimeKind) -> Option<Timestamp> {
    let [month, day, hour, minute, second] =
        [time.month(), time.day(), time.hour(), time.minute(), time.second()].map(u8::cast_signed);
    let year = time.year().cast_signed();
    let civil = jiff::civil::DateTime::new(year, month, day, hour, minute, second, 0).ok()?;
    TimeZone::fixed(Offset::constant(-12)).to_timestamp(civil).ok()
}

//! Files, folders and stdin, decompressed.

use std::collections::HashSet;
use std::ffi::OsStr;
use std::fs::{self, File, Metadata};
use std::io::{self, BufRead, BufReader, Cursor, Read};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt;
use std::path::{Component, Path, PathBuf};
use std::time::Duration;

use anyhow::Context;
use indicatif::ProgressBar;

use super::pod::Pod;
use super::services::{service_in_folder, service_of_file, service_of_folder};

/// Where records come from.
#[derive(Clone, Debug, Default)]
pub(super) struct Input {
    /// None for stdin.
    pub(super) path: Option<PathBuf>,
    /// The absolute path without links; `None` for a pipe without a name.
    pub(super) resolved: Option<PathBuf>,
    /// The service that its place suggests.
    pub(super) service: Option<String>,
    /// The pod whose log it is.
    pub(super) pod: Option<Pod>,
    /// Whether it was found in a folder and not named by itself.
    pub(super) is_in_folder: bool,
    pub(super) metadata: Option<Metadata>,
    /// Present if it lies in an archive. Its paths then lead through that of the archive.
    pub(super) member: Option<ArchiveMember>,
}

/// What an archive says about one of its files.
#[derive(Clone, Copy, Debug)]
pub(super) struct ArchiveMember {
    /// The latest time at which it may have been written.
    pub(super) modified: Option<jiff::Timestamp>,
    /// Whether it was written just then.
    pub(super) is_exact: bool,
}

/// What the arguments name.
#[derive(Debug, Default)]
pub(super) struct Listing {
    pub(super) inputs: Vec<Input>,
    /// Links to files that do not exist. A log is missing for a moment while it is rotated.
    pub(super) dangling: Vec<Input>,
    /// Folders and files that could not be looked at.
    pub(super) unreadable: Vec<Unreadable>,
}

/// A file that cannot be used, while others may.
#[derive(Debug, thiserror::Error)]
#[error("{file}: {reason}")]
pub(super) struct Unreadable {
    file: String,
    reason: String,
}

impl Unreadable {
    /// An error about a file.
    pub(super) fn new(file: &str, reason: impl ToString) -> Unreadable {
        Unreadable { file: file.to_owned(), reason: reason.to_string() }
    }
}

/// Decompressed bytes of an input.
pub(crate) type Reader = Box<dyn BufRead + Send>;

const BUFFER_BYTES: usize = 128 << 10;
pub(super) const GZIP_MAGIC: &[u8] = b"\x1f\x8b";
pub(super) const ZSTD_MAGIC: &[u8] = b"\x28\xb5\x2f\xfd";
/// The first four of its six bytes ("The .xz File Format", 2.1.1.1).
pub(super) const XZ_MAGIC: &[u8] = b"\xfd7zX";

/// All inputs that the arguments name; folders with all that is below them, in order of name. A
/// file with several names is listed once.
pub(super) fn find(arguments: &[PathBuf]) -> anyhow::Result<Listing> {
    let mut listing = Listing::default();
    if arguments.is_empty() {
        listing.inputs.push(Input::default());
    }
    for argument in arguments {
        if argument.as_os_str() == "-" {
            listing.inputs.push(Input::default());
        } else {
            listing
                .add(argument)
                .with_context(|| format!("{} cannot be read", argument.display()))?;
        }
    }
    let mut listed = HashSet::new();
    listing.inputs.retain(|input| {
        let file = input.metadata.as_ref().filter(|metadata| metadata.is_file());
        file.is_none_or(|file| listed.insert((file.dev(), file.ino())))
    });
    Ok(listing)
}

impl Listing {
    /// Adds a file, or the files below a folder.
    pub(super) fn add(&mut self, argument: &Path) -> io::Result<()> {
        let service = || service_of_file(argument);
        let metadata = fs::metadata(argument).inspect_err(|_| {
            self.dangling.push(Input::of_file(argument, target_of(argument), service(), None));
        })?;
        let resolved = argument.canonicalize().ok();
        if metadata.is_dir() {
            let resolved = resolved.unwrap_or_else(|| argument.to_owned());
            self.walk(argument, &resolved, service_of_folder(&resolved).as_deref())
        } else {
            self.inputs.push(Input::of_file(argument, resolved, service(), Some(metadata)));
            Ok(())
        }
    }

    /// Adds the files below `folder`. Hidden ones and links to folders are passed over. `service`
    /// is the name of the nearest folder that tells one.
    fn walk(&mut self, folder: &Path, resolved: &Path, service: Option<&str>) -> io::Result<()> {
        let mut entries = fs::read_dir(folder)?.collect::<Result<Vec<_>, _>>()?;
        entries.retain(|entry| !entry.file_name().as_encoded_bytes().starts_with(b"."));
        entries.sort_by_cached_key(fs::DirEntry::file_name);
        // Entries keep their folder open.
        let entries: Vec<_> =
            entries.into_iter().map(|entry| (entry.file_name(), entry.file_type())).collect();
        for (name, kind) in entries {
            let (path, resolved) = (folder.join(&name), resolved.join(&name));
            let added = kind.and_then(|kind| {
                if kind.is_dir() {
                    self.walk(&path, &resolved, service_of_folder(&path).as_deref().or(service))
                } else {
                    let resolved =
                        if kind.is_symlink() { target_of(&path) } else { Some(resolved) };
                    self.add_of_folder(&path, resolved, service)
                }
            });
            // Files come and go while a folder is read.
            if let Some(error) = added.err().filter(|error| error.kind() != io::ErrorKind::NotFound)
            {
                self.unreadable.push(Unreadable::new(&path.display().to_string(), error));
            }
        }
        Ok(())
    }

    fn add_of_folder(
        &mut self,
        path: &Path,
        resolved: Option<PathBuf>,
        service: Option<&str>,
    ) -> io::Result<()> {
        let service = service_in_folder(path, service.map(str::to_owned));
        let input = Input { is_in_folder: true, ..Input::of_file(path, resolved, service, None) };
        let metadata = fs::metadata(path).inspect_err(|_| self.dangling.push(input.clone()))?;
        if metadata.is_file() {
            self.inputs.push(Input { metadata: Some(metadata), ..input });
        }
        Ok(())
    }
}

/// The absolute path without links, also of a file that is missing in its folder.
fn target_of(path: &Path) -> Option<PathBuf> {
    /// Linux follows as many (path_resolution(7)).
    const LINKS_MAX: usize = 40;
    let mut path = std::path::absolute(path).ok()?;
    for _ in 0..LINKS_MAX {
        match fs::read_link(&path) {
            Ok(target) => path = path.parent()?.join(target),
            Err(_) => return Some(path.parent()?.canonicalize().ok()?.join(path.file_name()?)),
        }
    }
    None
}

impl Input {
    fn of_file(
        path: &Path,
        resolved: Option<PathBuf>,
        service: Option<String>,
        metadata: Option<Metadata>,
    ) -> Input {
        let pod = resolved.as_deref().and_then(Pod::of_path).or_else(|| Pod::of_path(path));
        Input {
            path: Some(path.to_owned()),
            resolved,
            service: pod.as_ref().map(Pod::service).or(service),
            pod,
            is_in_folder: false,
            metadata,
            member: None,
        }
    }

    /// A file in this archive, which is named as in a folder. None if it is hidden.
    pub(super) fn member(&self, name: &[u8], member: ArchiveMember) -> Option<Input> {
        let parts = Path::new(OsStr::from_bytes(name)).components();
        let name = PathBuf::from_iter(parts.filter(|part| matches!(part, Component::Normal(_))));
        if name.iter().any(|part| part.as_bytes().starts_with(b".")) {
            return None;
        }

        // The name of an archive tells of a ticket or a machine, and seldom of a service.
        let own_path = self.path.clone().unwrap_or_else(|| self.name().into());
        let inherited = self.service.clone().filter(|_| self.service != service_of_file(&own_path));
        let service = name.ancestors().skip(1).find_map(service_of_folder).or(inherited);
        let service = service_in_folder(&name, service);
        let resolved = self.resolved.as_ref().map(|archive| archive.join(&name));
        let file = Input::of_file(&own_path.join(&name), resolved, service, None);
        Some(Input { is_in_folder: true, member: Some(member), ..file })
    }

    /// Whether it is a file and no pipe.
    pub(super) fn is_file(&self) -> bool {
        self.member.is_some() || self.metadata.as_ref().is_some_and(Metadata::is_file)
    }

    /// As people call it.
    pub(super) fn name(&self) -> String {
        self.path.as_ref().map_or("stdin".to_owned(), |path| path.display().to_string())
    }

    /// When the file was written, if that is known to the second.
    pub(super) fn exactly_modified(&self) -> Option<jiff::Timestamp> {
        self.modified().filter(|_| self.member.is_none_or(|it| it.is_exact))
    }

    fn modified(&self) -> Option<jiff::Timestamp> {
        let file = self.metadata.as_ref().filter(|file| file.is_file());
        let on_disk = || file?.modified().ok()?.try_into().ok();
        self.member.map_or_else(on_disk, |it| it.modified)
    }

    /// When it was written, if that is more than a day ago: its lines are no later.
    pub(super) fn written(&self) -> Option<String> {
        long_ago(self.modified()?, jiff::Timestamp::now())
    }

    /// Opens it; what is read moves `progress`.
    pub(super) fn open(&self, progress: &ProgressBar) -> anyhow::Result<Reader> {
        let unreadable = |error: io::Error| Unreadable::new(&self.name(), error);
        let raw: Box<dyn Read + Send> = match &self.path {
            Some(path) => Box::new(File::open(path).map_err(unreadable)?),
            None => Box::new(io::stdin()),
        };
        Ok(decompressed(Box::new(progress.wrap_read(raw))).map_err(unreadable)?)
    }
}

/// A time as text, if it is more than a day before `now`.
pub(super) fn long_ago(time: jiff::Timestamp, now: jiff::Timestamp) -> Option<String> {
    const DAY: Duration = Duration::from_secs(86_400);
    (time < now - DAY).then(|| time.strftime("%Y-%m-%d %H:%M:%SZ").to_string())
}

/// Whether a file that begins so is a row of messages that are each compressed.
pub(super) fn has_compressed_messages(head: &[u8]) -> bool {
    head.first() == Some(&0) && head.get(4..8) == Some(ZSTD_MAGIC)
}

/// Decompresses by the first bytes, whatever the name says.
pub(super) fn decompressed(raw: Box<dyn Read + Send>) -> io::Result<Reader> {
    let mut raw = raw;
    let mut magic = Vec::new();
    // A pipe may fall silent after a short line. No magic number has a line feed, but a length may.
    let is_line = |read: &[u8]| read.ends_with(b"\n") && read[0] != 0;
    while magic.len() < 4 && !is_line(&magic) && raw.by_ref().take(1).read_to_end(&mut magic)? > 0 {
    }
    let is = |prefix: &[u8]| magic.starts_with(prefix);
    let (gzip, zstd, xz) = (is(GZIP_MAGIC), is(ZSTD_MAGIC), is(XZ_MAGIC));
    // The length of a message, as the Collector's file exporter writes it: no text begins with a
    // zero.
    if magic.first() == Some(&0) && magic.len() == 4 {
        raw.by_ref().take(4).read_to_end(&mut magic)?;
    }
    let framed = has_compressed_messages(&magic);
    let whole = Cursor::new(magic).chain(raw);
    if framed {
        return Ok(Box::new(BufReader::with_capacity(
            BUFFER_BYTES,
            ZstdMessages { source: whole, message: Cursor::default() },
        )));
    }
    if gzip {
        return Ok(Box::new(BufReader::with_capacity(
            BUFFER_BYTES,
            flate2::read::MultiGzDecoder::new(whole),
        )));
    }
    if zstd {
        return Ok(Box::new(BufReader::with_capacity(BUFFER_BYTES, zstd::Decoder::new(whole)?)));
    }
    if xz {
        let streams = lzma_rust2::XzReader::new(BufReader::new(whole), true);
        return Ok(Box::new(BufReader::with_capacity(BUFFER_BYTES, streams)));
    }
    Ok(Box::new(BufReader::with_capacity(BUFFER_BYTES, whole)))
}

/// Messages that are each compressed, with their length in four bytes before it (README of the
/// Collector's `fileexporter`, "File Format"). JSON is passed on as lines, protobuf with the length
/// of what was compressed.
struct ZstdMessages<R> {
    source: R,
    message: Cursor<Vec<u8>>,
}

impl<R: Read> Read for ZstdMessages<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.message.read(buffer)?;
        if read > 0 || buffer.is_empty() {
            return Ok(read);
        }
        let mut length = Vec::with_capacity(4);
        self.source.by_ref().take(4).read_to_end(&mut length)?;
        let Ok(length) = <[u8; 4]>::try_from(length.as_slice()) else {
            return if length.is_empty() {
                Ok(0)
            } else {
                Err(io::Error::other("it ends within the length of a message"))
            };
        };
        let mut compressed = Vec::new();
        self.source
            .by_ref()
            .take(u32::from_be_bytes(length).into())
            .read_to_end(&mut compressed)?;
        let message = zstd::decode_all(&compressed[..])?;
        let is_json = message.starts_with(b"{");
        let size = u32::try_from(message.len()).map_err(io::Error::other)?.to_be_bytes();
        self.message = Cursor::new(if is_json {
            [&message[..], b"\n"].concat()
        } else {
            [&size[..], &message].concat()
        });
        self.read(buffer)
    }
}

/// Reads a line with its end into `line`, which is emptied first. False at the end of the input.
pub(super) fn read_line(
    name: &str,
    reader: &mut dyn BufRead,
    line: &mut Vec<u8>,
) -> anyhow::Result<bool> {
    line.clear();
    let read = reader.read_until(b'\n', line).map_err(|error| Unreadable::new(name, error))?;
    Ok(read > 0)
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    #[test]
    fn a_folder_names_the_service_of_a_file_whose_name_tells_none() {
        let folder = tempfile::tempdir().unwrap();
        let root = folder.path().join("round");
        for file in [
            "nova/nova-api.log",
            "nova/2026-11/error.log.gz",
            "heat/logs/app-2026-11-20.log",
            "top.log",
            ".hidden/x.log",
            "nova/.swp",
        ] {
            fs::create_dir_all(root.join(file).parent().unwrap()).unwrap();
            fs::write(root.join(file), "x").unwrap();
        }
        let inputs = find(std::slice::from_ref(&root)).unwrap().inputs;
        let found: Vec<_> = inputs
            .iter()
            .map(|input| {
                let path = input.path.as_ref().unwrap().strip_prefix(&root).unwrap();
                (path.to_str().unwrap(), input.service.as_deref().unwrap())
            })
            .collect();
        assert_eq!(
            found,
            [
                ("heat/logs/app-2026-11-20.log", "heat"),
                ("nova/2026-11/error.log.gz", "nova"),
                ("nova/nova-api.log", "nova-api"),
                ("top.log", "top")
            ]
        );
        let file = find(&[root.join("nova/nova-api.log")]).unwrap().inputs;
        assert_eq!(file[0].service.as_deref(), Some("nova-api"));
    }

    #[test]
    fn what_is_compressed_is_read_by_its_first_bytes() {
        let text = b"2026-11-20 09:00:00 hello\n".repeat(1000);
        let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        gzip.write_all(&text).unwrap();
        let mut two = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        two.write_all(b"more").unwrap();
        let gzip = [gzip.finish().unwrap(), two.finish().unwrap()].concat();
        let zstd = zstd::encode_all(&text[..], 1).unwrap();
        for (stored, plain) in [
            (gzip, [&text[..], b"more"].concat()),
            (zstd, text.clone()),
            (text.clone(), text.clone()),
            (b"ab".to_vec(), b"ab".to_vec()),
        ] {
            let mut read = Vec::new();
            decompressed(Box::new(Cursor::new(stored))).unwrap().read_to_end(&mut read).unwrap();
            assert!(read == plain);
        }
    }

    #[test]
    fn messages_that_are_each_compressed_are_lines_or_have_their_lengths() {
        let framed = |message: &[u8]| {
            let compressed = zstd::encode_all(message, 1).unwrap();
            [&(compressed.len() as u32).to_be_bytes()[..], &compressed].concat()
        };
        let read = |stored: Vec<u8>| {
            let mut read = Vec::new();
            decompressed(Box::new(Cursor::new(stored)))
                .unwrap()
                .read_to_end(&mut read)
                .map(|_| read)
        };
        assert_eq!(
            read([framed(b"{\"a\":1}"), framed(b"{}")].concat()).unwrap(),
            b"{\"a\":1}\n{}\n"
        );
        assert_eq!(read(framed(b"\x0a\x00")).unwrap(), b"\0\0\0\x02\x0a\x00");
        assert!(read([framed(b"{}"), b"\0\0".to_vec()].concat()).is_err());
    }

    #[test]
    fn a_file_is_listed_once_and_a_bad_entry_keeps_no_other() {
        let folder = tempfile::tempdir().unwrap();
        let at = |name: &str| folder.path().join(name);
        fs::write(at("b.log"), "x").unwrap();
        fs::hard_link(at("b.log"), at("c.log")).unwrap();
        for (link, target) in [("a.log", "b.log"), ("gone.log", "nothing"), ("loop", "loop")] {
            std::os::unix::fs::symlink(target, at(link)).unwrap();
        }
        let listing = find(&[folder.path().to_owned(), at("b.log")]).unwrap();
        let resolved: Vec<_> = listing.inputs.iter().map(|input| input.resolved.clone()).collect();
        assert_eq!(resolved, [at("b.log").canonicalize().ok()]);
        assert!(matches!(&listing.unreadable[..], [error] if error.file.ends_with("loop")));
    }
}

//! Sends the files of `--file` to the server of this process, as `needle send` would.

use std::fs::{File, Metadata};
use std::io::IsTerminal as _;
use std::ops::RangeInclusive;
use std::os::fd::AsFd as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, mpsc};
use std::time::Duration;

use anyhow::{Context as _, ensure};
use indicatif::{ProgressBar, ProgressDrawTarget};
use needle_ingest::BodyFilter;

use super::candidates::{Skipping, TooManyCandidates};
use super::input::{self, Input};
use super::pass::{Sent, send};
use super::piped_lines::{self, TakeLines};
use super::{BATCH_BYTES, Pace, SendCommand, follow, note_lost, patterns, progress};
use crate::cli::arguments::FileArguments;
use crate::cli::client::Client;
use crate::cli::output::shown;
use crate::exit::FAILURE;
use crate::temporary_folder;
use crate::terminal::note;

/// An import that takes longer shows its progress.
const PROGRESS_DELAY: Duration = Duration::from_secs(1);
/// A pass that stores more bytes than these, or than an eighth of the files, gives up.
const PASS_BYTES: RangeInclusive<u64> = 8 << 20..=64 << 20;
/// So many bytes of each input are never skipped. The notes on a search need some of its records.
const UNSKIPPED_BYTES: usize = 4 * BATCH_BYTES;

/// The inputs, and how they are read.
pub(crate) struct Import {
    command: Arc<SendCommand>,
    /// The arguments that are files, folders or patterns.
    followed: Vec<PathBuf>,
    inputs: Vec<Input>,
    /// The file among the listed ones that is stdout, if there is one.
    outputs: Vec<PathBuf>,
}

/// What became of the inputs.
#[derive(Default)]
pub(crate) struct Imported {
    /// Whether lines were left out that the query cannot match.
    pub(crate) has_skipped: bool,
    pub(crate) has_records_without_time: bool,
}

impl Import {
    /// Lists the inputs. `zone` is that of times without one.
    pub(crate) fn new(
        arguments: &FileArguments,
        zone: Option<String>,
        is_quiet: bool,
    ) -> anyhow::Result<Import> {
        let mut files = Vec::new();
        let mut unreadable = Vec::new();
        for argument in &arguments.files {
            files.extend(patterns::expand(argument, &mut unreadable)?);
        }
        let mut listing = input::find(&files)?;
        unreadable.append(&mut listing.unreadable);

        // A tail that read its own output would never end.
        let (outputs, inputs): (Vec<_>, Vec<_>) = listing.inputs.into_iter().partition(is_stdout);
        let outputs = outputs.into_iter().filter_map(|output| output.resolved).collect();

        for error in &unreadable {
            note_lost(&shown(&error.to_string()));
        }
        let has_stdin = inputs.iter().any(|input| input.path.is_none());
        if has_stdin && !is_quiet && std::io::stdin().is_terminal() {
            note("reading lines from the terminal; Ctrl-D ends");
        }

        let command = SendCommand {
            files,
            format: arguments.file_format,
            encoding: arguments.encoding,
            service: arguments.file_service.clone(),
            timezone: zone,
            quiet: is_quiet,
            is_in_process: true,
            ..SendCommand::default()
        };
        let followed = arguments.files.iter().filter(|path| can_follow(path)).cloned().collect();
        Ok(Import { command: Arc::new(command), followed, inputs, outputs })
    }

    /// Reads all inputs to their end. With a filter, it leaves out batches without a match.
    pub(crate) fn read(
        &self,
        client: &Client,
        filter: Option<&BodyFilter>,
    ) -> anyhow::Result<Imported> {
        let skipping =
            |filter| Skipping { filter, first_bytes: UNSKIPPED_BYTES, bytes_max: u64::MAX };
        self.read_skipping(client, filter.map(skipping))
    }

    /// Passes on the lines of stdin in place of sending them.
    pub(crate) fn for_each_piped_body(
        &self,
        pace: Pace,
        take: &mut TakeLines<'_>,
    ) -> anyhow::Result<()> {
        piped_lines::for_each_body(&self.command, pace, take)
    }

    /// Whether the inputs can be read several times, and are too large to store at little cost.
    pub(crate) fn is_worth_passes(&self) -> bool {
        self.inputs.iter().all(Input::is_file) && self.bytes() > *PASS_BYTES.start()
    }

    /// Reads only the batches that may have a match. None if these are many.
    pub(crate) fn read_few(
        &self,
        client: &Client,
        filter: &BodyFilter,
    ) -> anyhow::Result<Option<Imported>> {
        let bytes_max = (self.bytes() / 8).clamp(*PASS_BYTES.start(), *PASS_BYTES.end());
        match self.read_skipping(client, Some(Skipping { filter, first_bytes: 0, bytes_max })) {
            Err(error) if error.is::<TooManyCandidates>() => Ok(None),
            imported => imported.map(Some),
        }
    }

    fn bytes(&self) -> u64 {
        self.inputs.iter().filter_map(|input| input.metadata.as_ref()).map(Metadata::len).sum()
    }

    fn read_skipping(
        &self,
        client: &Client,
        skipping: Option<Skipping<'_>>,
    ) -> anyhow::Result<Imported> {
        ensure!(!self.inputs.is_empty(), "--file names no file: the folder has none to read");
        let progress = DelayedProgress::start(&self.command, &self.inputs);
        let sent = send(&self.command, client, self.inputs.clone(), skipping, &progress.bar)?;
        ensure!(sent.accepted > 0 || sent.unreadable < self.inputs.len(), "no file could be read");
        Ok(Imported::from(sent))
    }

    /// Reads the files to their present end, and goes on in the background when they grow.
    pub(crate) fn follow_files(&self, client: &Client) -> anyhow::Result<Imported> {
        let mut files = self.inputs.clone();
        files.retain(|input| {
            input.is_file() && input.metadata.as_ref().is_some_and(|it| it.len() > 0)
        });
        let progress = DelayedProgress::start(&self.command, &files);
        let (sender, caught_up) = mpsc::channel();
        let command =
            SendCommand { files: self.followed.clone(), follow: true, ..(*self.command).clone() };
        let follower = client.clone();
        let bar = progress.bar.clone();
        let outputs = self.outputs.clone();
        std::thread::spawn(move || {
            let report = |sent, has_followed| drop(sender.send((sent, has_followed)));
            exit_on_error(follow::run_in_process(
                &command, files, outputs, &follower, &bar, report,
            ));
        });

        let (sent, has_followed) = caught_up.recv().context("the files cannot be followed")?;
        let has_readable =
            has_followed || sent.accepted > 0 || sent.unreadable < self.inputs.len().max(1);
        ensure!(has_readable, "no file could be read");
        Ok(Imported::from(sent))
    }

    /// Reads each pipe in the background. Without files, `at_end` runs when all have ended.
    pub(crate) fn follow_pipes(&self, client: &Client, at_end: impl FnOnce() + Send + 'static) {
        let pipes = self.inputs.iter().filter(|input| !input.is_file()).cloned();
        let readers = Vec::from_iter(pipes.map(|pipe| {
            let command = SendCommand { follow: true, ..(*self.command).clone() };
            let client = client.clone();
            std::thread::spawn(move || {
                exit_on_error(send(&command, &client, [pipe], None, &ProgressBar::hidden()));
            })
        }));
        if self.followed.is_empty() {
            std::thread::spawn(move || {
                readers.into_iter().for_each(|reader| drop(reader.join()));
                at_end();
            });
        }
    }
}

impl From<Sent> for Imported {
    fn from(Sent { has_skipped, has_records_without_time, .. }: Sent) -> Imported {
        Imported { has_skipped, has_records_without_time }
    }
}

fn can_follow(argument: &Path) -> bool {
    argument != "-" && (argument.is_file() || argument.is_dir() || patterns::is_pattern(argument))
}

/// Whether the output of this process goes into a file.
fn is_stdout(input: &Input) -> bool {
    let stdout = std::io::stdout().as_fd().try_clone_to_owned().map(File::from);
    let stdout = stdout.and_then(|file| file.metadata()).ok().filter(Metadata::is_file);
    let identity = |file: &Metadata| (file.dev(), file.ino());
    stdout.is_some_and(|stdout| input.metadata.as_ref().map(identity) == Some(identity(&stdout)))
}

/// Ends the command after an error in the background. It would miss records from then on.
fn exit_on_error<T>(outcome: anyhow::Result<T>) {
    if let Err(error) = outcome {
        note(&format!("{error:#}"));
        temporary_folder::remove_and_exit(FAILURE.into());
    }
}

/// A progress bar that appears after a delay, and is cleared when this is dropped.
struct DelayedProgress {
    bar: ProgressBar,
    _running: mpsc::Sender<()>,
}

impl DelayedProgress {
    fn start(command: &SendCommand, inputs: &[Input]) -> DelayedProgress {
        let bar = progress(command, inputs);
        let (running, ended) = mpsc::channel();
        if !bar.is_hidden() {
            bar.set_draw_target(ProgressDrawTarget::hidden());
            let shown = bar.clone();
            std::thread::spawn(move || {
                if ended.recv_timeout(PROGRESS_DELAY) == Err(mpsc::RecvTimeoutError::Timeout) {
                    shown.set_draw_target(ProgressDrawTarget::stderr());
                    shown.tick();
                }
            });
        }
        DelayedProgress { bar, _running: running }
    }
}

impl Drop for DelayedProgress {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}

//! `--file`: lets a reading command answer from files, without a server.
//!
//! The first client of the command starts a `server` in this process, and the reader of `needle
//! send` imports the files into it. Every client of the process then talks to that server. So a
//! command has no code of its own for files, and it cannot reach the configured server.

mod journey;
mod reading_settings;
mod retention;
mod server;
mod typed;

use std::ops::Range;
use std::sync::{OnceLock, mpsc};
use std::time::Duration;

use anyhow::anyhow;
use jiff::{RoundMode, SignedDuration, Timestamp, TimestampRound, Unit, ZonedDateTime};
use needle_ingest::BodyFilter;
use needle_query::Query;
use needle_storage::model::UnixNanos;
use needle_storage::predicate::{Field, Predicate};

use self::reading_settings::ReadingSettings;
use super::arguments::{FileArguments, TimeArguments, TimeRange};
use super::client::{self, Client, Parameters};
use super::send::{Import, Imported};
use crate::exit::{ExitStatus, TimedOut};
use crate::missing_input;
use crate::terminal::note;
pub(crate) use journey::WantedJourney;
pub(crate) use retention::KeptRecords;
pub(crate) use server::Purpose;
use server::TemporaryServer;
pub(super) use typed::{TypedFlags, allows_partial, note_files_among_words};

/// The files of this process.
static NAMED: OnceLock<Files> = OnceLock::new();

/// The files that a command reads in place of a server.
pub(crate) struct Files {
    arguments: FileArguments,
    purpose: Purpose,
    flags: TypedFlags,
    /// How the lines are read.
    pub(crate) reading: ReadingSettings,
    wanted: OnceLock<Wanted>,
    kept: OnceLock<KeptRecords>,
    /// The first client loads them. An error is kept too, because a pipe can be read only once.
    loaded: OnceLock<anyhow::Result<Loaded>>,
    /// The id behind the last record, once all inputs have ended.
    end: OnceLock<u64>,
}

/// The records that a command needs, if these are not all.
enum Wanted {
    Matches(Predicate),
    Journey(WantedJourney),
}

/// The server with the records that the files had at the start.
struct Loaded {
    server: TemporaryServer,
    import: Import,
    imported: Imported,
    /// When they were read.
    period: Range<Timestamp>,
}

/// Makes all clients of this process read the files.
pub(super) fn replace_server(
    arguments: FileArguments,
    purpose: Purpose,
    flags: TypedFlags,
) -> anyhow::Result<()> {
    crate::allocator::restart_with_server_options();
    let reading = reading_settings::load(&arguments)?;
    let (wanted, kept, loaded, end) = Default::default();
    NAMED.get_or_init(|| Files { arguments, purpose, flags, reading, wanted, kept, loaded, end });
    client::replace_server(|timeout| named().expect("the files are named").client(timeout));
    Ok(())
}

/// The files, if the command reads any.
pub(crate) fn named() -> Option<&'static Files> {
    NAMED.get()
}

/// A time range with both ends. A missing one is that of the files. On a server, the range ends now
/// and has the length `default`.
pub(crate) fn closed_range(
    time: &TimeArguments,
    now: &ZonedDateTime,
    default: SignedDuration,
) -> anyhow::Result<TimeRange> {
    match named().and_then(|files| files.loaded()?.server.time_range()) {
        Some(all) => Ok(filled(time.range(now)?, all)),
        None => time.range_or_last(default, now),
    }
}

/// The same for a command that looks for changes over time. Records without a time stand at the
/// time of the import, and a wrong clock may put one into the future. Until then, the services of
/// an old file would seem to be silent.
pub(crate) fn closed_range_of_activity(
    time: &TimeArguments,
    now: &ZonedDateTime,
    default: SignedDuration,
) -> anyhow::Result<TimeRange> {
    match named().and_then(Files::range_of_own_times) {
        Some(all) => Ok(filled(time.range(now)?, all)),
        None => time.range_or_last(default, now),
    }
}

/// The end of that range, for the UI and for assistants.
fn end_of_activity() -> Option<UnixNanos> {
    let range = named()?.range_of_own_times()?;
    Some(UnixNanos(range.end?.as_nanosecond().try_into().ok()?))
}

/// The range of the flags, for rates and for buckets without records. Call it after the first
/// client.
///
/// `--since 1h` is an hour, for files as on any server. But from a date on, the range ends with the
/// files, which say nothing about the time after them.
pub(crate) fn range_of_rates(
    time: &TimeArguments,
    now: &ZonedDateTime,
) -> anyhow::Result<TimeRange> {
    let range = time.range(now)?;
    let Some(Loaded { server, .. }) = named().and_then(Files::loaded) else { return Ok(range) };
    let a_moment_later = time.range(&now.checked_add(SignedDuration::from_secs(1))?)?;
    let is_from_date = range.start.is_some() && range.start == a_moment_later.start;
    let Some(end) = server.time_range().and_then(|all| all.end).filter(|_| is_from_date) else {
        return Ok(range);
    };
    let end = end.round(TimestampRound::new().smallest(Unit::Second).mode(RoundMode::Ceil))?;
    Ok(filled(range, TimeRange { start: None, end: Some(end) }))
}

/// A range with the ends of `all` where it has none. It is never empty.
fn filled(given: TimeRange, all: TimeRange) -> TimeRange {
    let shortest = SignedDuration::from_nanos(1);
    let before_end = given.end.and_then(|end| end.checked_sub(shortest).ok());
    let after_start = given.start.and_then(|start| start.checked_add(shortest).ok());
    let start = given.start.or(all.start.into_iter().chain(before_end).min());
    TimeRange { start, end: given.end.or(all.end.max(after_start)) }
}

/// Says which times the files have, if a command has found nothing in its time range.
pub(super) fn explain_empty_answer(status: ExitStatus) {
    let Some((files, loaded)) = named().and_then(|it| Some((it, it.loaded()?))) else { return };

    // A time such as `15m` counts from now, and files are often older.
    let explains = status == ExitStatus::Nothing && files.flags.has_times && !files.flags.is_quiet;
    if let Some(TimeRange { start: Some(start), end: Some(end) }) = loaded.server.time_range()
        && explains
        && !loaded.imported.has_skipped
        && files.kept.get().is_none()
    {
        note(&format!("the files have records from {start:.0} to {end:.0}"));
    }
}

/// Returns the exit code at a signal. That is the ordinary end of a command that follows, and an
/// interruption of any other.
fn exit_code_at_signal(usual: i32) -> i32 {
    let follows = named().is_some_and(|files| files.purpose != Purpose::Ask);
    if follows { missing_input::exit_code(usual) } else { usual }
}

/// What another command needs to read the same files, after a space. Empty without files.
pub(crate) fn as_flags() -> String {
    named().map(|files| typed::as_flags(&files.arguments, &files.flags)).unwrap_or_default()
}

impl Files {
    /// Lets the import skip lines that a query cannot match. Call it before the first client.
    pub(crate) fn want_only_matches(&self, query: &Query) {
        // The notes on a test of a field depend on all records.
        let tests_field = query.filter().has_test(|test| match test {
            Predicate::Field { field, .. } => *field != Field::Severity,
            test => !matches!(test, Predicate::All | Predicate::Text(_) | Predicate::Id(_)),
        });
        let has_pipe = query.has_steps() || query.makes_table() || query.asks_for_patterns();
        if !tests_field && !has_pipe {
            self.wanted.get_or_init(|| Wanted::Matches(query.filter().clone()));
        }
    }

    /// Lets the import skip lines that a journey does not read. Call it before the first client.
    pub(crate) fn want_only_journey(&self, journey: WantedJourney) {
        self.wanted.get_or_init(|| Wanted::Journey(journey));
    }

    /// Lets the server drop the other records. Call it before the first client, if possible.
    pub(crate) fn keep_only(&self, kept: KeptRecords) {
        let kept = self.kept.get_or_init(|| kept);
        if let Some(loaded) = self.loaded() {
            loaded.server.retention().keep_only(kept.clone());
        }
    }

    /// Lists the inputs, and says how they are read.
    pub(crate) fn import(&self) -> anyhow::Result<Import> {
        Import::new(&self.arguments, self.flags.zone.clone(), self.flags.is_quiet)
    }

    /// Starts the server with only the first lines of a pipe that the command has read itself.
    pub(crate) fn load_sample(
        &self,
        import: Import,
        bodies: &[(Parameters, Vec<u8>)],
        is_whole: bool,
    ) -> anyhow::Result<Client> {
        let server = TemporaryServer::start(self.purpose, &self.reading)?;
        let client = server.client(None);
        for (parameters, lines) in bodies {
            let headers = [("content-type", "text/plain".to_owned())];
            client.post("/api/v1/logs", parameters, &headers, lines)?;
        }

        let imported = Imported { has_skipped: !is_whole, ..Imported::default() };
        let period = Timestamp::now()..Timestamp::now();
        self.loaded.get_or_init(|| Ok(Loaded { server, import, imported, period }));
        Ok(client)
    }

    /// Whether the server lacks records that the query cannot match.
    pub(crate) fn has_skipped(&self) -> bool {
        self.loaded().is_some_and(|it| it.imported.has_skipped)
    }

    /// The range of the records, without those at its end that have no time or lie in the future.
    fn range_of_own_times(&self) -> Option<TimeRange> {
        let Loaded { server, imported, period, .. } = self.loaded()?;
        let all = server.time_range()?;
        let mut end = all.end?;

        // A local time that is read as UTC is less than a day ahead.
        let future = Timestamp::now() + SignedDuration::from_hours(24);
        if end > future {
            end = server.end_before(future).unwrap_or(end);
        }
        if imported.has_records_without_time && period.contains(&end) {
            end = server.end_before(period.start).unwrap_or(end);
        }
        Some(TimeRange { end: Some(end), ..all })
    }

    /// Whether one of them is stdin.
    pub(crate) fn has_stdin(&self) -> bool {
        self.arguments.files.iter().any(|file| file.as_os_str() == "-")
    }

    /// Begins to read the pipes of a command that follows. Their lines are new records from now on.
    pub(crate) fn follow_pipes(&'static self) {
        let Some(Loaded { server, import, .. }) = self.loaded() else { return };
        import.follow_pipes(&server.client(None), || {
            self.end.get_or_init(|| server.retention().next_record());
        });
    }

    /// Returns the id of the first record that is new to a tail. The earlier ones stay until the
    /// tail has a position.
    pub(crate) fn begin_tail(&self) -> u64 {
        self.retention().begin_tail()
    }

    /// Notes that a tail has read the records before an id. The import waits for a slow tail.
    pub(crate) fn note_tail_position(&self, next_record: u64) {
        self.retention().set_tail_position(next_record);
    }

    /// Drops the records that a tail has read. Each write does that too.
    pub(crate) fn drop_read_records(&self) -> anyhow::Result<()> {
        self.retention().drop_read().map_err(anyhow::Error::msg)
    }

    /// Whether the inputs are pipes that have ended, and have no record from this id on.
    pub(crate) fn have_ended_before(&self, record: u64) -> bool {
        self.end.get().is_some_and(|end| *end <= record)
    }

    /// The link that signs a browser in and leads to a page, and a private file that redirects to
    /// it. Other users can read the arguments of a browser, so it must get the file.
    pub(crate) fn link_and_redirect(&self, page: &str) -> anyhow::Result<(String, String)> {
        let server = &self.loaded().expect("a client has loaded the files").server;
        let link = server.link_to(page);
        let path = server.folder().join("open.html");
        let target = link.replace('&', "&amp;");
        let html = format!("<!doctype html><meta http-equiv=refresh content=\"0;url={target}\">\n");
        std::fs::write(&path, html)?;
        Ok((link, path.display().to_string()))
    }

    fn retention(&self) -> &retention::Retention {
        self.loaded().expect("a client has loaded the files").server.retention()
    }

    fn loaded(&self) -> Option<&Loaded> {
        self.loaded.get()?.as_ref().ok()
    }

    fn client(&'static self, timeout: Option<Duration>) -> anyhow::Result<Client> {
        let begun = std::time::Instant::now();
        match self.loaded.get_or_init(|| self.load_within(timeout)) {
            Ok(it) => Ok(it.server.client(timeout.map(|all| all.saturating_sub(begun.elapsed())))),
            Err(error) if error.is::<TimedOut>() => Err(TimedOut.into()),
            Err(error) => Err(anyhow!("{error:#}")),
        }
    }

    /// A read of a pipe has no time limit, so another thread waits for it.
    fn load_within(&'static self, timeout: Option<Duration>) -> anyhow::Result<Loaded> {
        let Some(timeout) = timeout else { return self.load() };
        let (sender, loaded) = mpsc::channel();
        std::thread::spawn(move || drop(sender.send(self.load())));
        loaded.recv_timeout(timeout).unwrap_or(Err(TimedOut.into()))
    }

    fn load(&self) -> anyhow::Result<Loaded> {
        let begun = Timestamp::now();
        let import = self.import()?;
        let (server, imported) = self.fill_server(&import)?;
        Ok(Loaded { server, import, imported, period: begun..Timestamp::now() })
    }

    /// Starts a server, and sends it at least the records that the command needs.
    fn fill_server(&self, import: &Import) -> anyhow::Result<(TemporaryServer, Imported)> {
        let mut filter = None;
        match self.wanted.get() {
            Some(Wanted::Matches(predicate)) => filter = BodyFilter::of(predicate),
            Some(Wanted::Journey(wanted)) => {
                if let Some(loaded) = journey::load(import, wanted, &self.reading)? {
                    return Ok(loaded);
                }
            }
            None => {}
        }

        let server = TemporaryServer::start(self.purpose, &self.reading)?;
        if let Some(kept) = self.kept.get() {
            server.retention().keep_only(kept.clone());
        }
        let client = server.client(None);
        let imported = match self.purpose {
            Purpose::Ask => import.read(&client, filter.as_ref())?,
            Purpose::Follow | Purpose::Browse => import.follow_files(&client)?,
        };
        Ok((server, imported))
    }
}

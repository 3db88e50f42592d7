//! Keeps the formats, the stated calls, the drop rules and the redaction of a node up to date.
//!
//! Each second it looks at the settings file, and exchanges formats with the metadata store.

use std::cell::Cell;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use needle_storage::Store;
use needle_web::AuditEvent;
use parking_lot::Mutex;

use super::watched_file::{Change, WatchedFile};
use crate::formats::Formats;
use crate::server::reloader::{DocumentChanges, Reloader};
use crate::settings::{ServeFlags, Settings, SettingsSource};

const INTERVAL: Duration = Duration::from_secs(1);
/// The numbers of records are stored so often.
const COUNT_INTERVAL: Duration = Duration::from_secs(60);

/// The job ends when this is dropped.
pub(crate) struct FormatJob {
    reloader: Reloader,
    file: Arc<Mutex<Option<SettingsFile>>>,
}

/// The settings file of a server, with the flags that override it.
#[derive(Clone)]
pub(crate) struct SettingsFile {
    file: WatchedFile,
    flags: ServeFlags,
}

impl FormatJob {
    /// Reads the stored formats, and starts the job. A temporary store needs none.
    pub(crate) async fn start(
        formats: &Arc<Formats>,
        store: &Store,
    ) -> anyhow::Result<Option<FormatJob>> {
        if store.settings().is_temporary {
            return Ok(None);
        }
        let first = formats.clone();
        if let Err(error) = needle_query::blocking(move || first.read()).await {
            tracing::warn!("the stored line formats are not used yet: {error}");
        }

        let file: Arc<Mutex<Option<SettingsFile>>> = Arc::default();
        let (formats, watched) = (formats.clone(), file.clone());
        let (changes, counted) = (DocumentChanges::of(store.metadata()), Cell::new(Instant::now()));
        let round = move |is_wanted: bool| {
            let is_edited = watched.lock().as_mut().is_some_and(|file| file.apply(&formats));
            let counts = is_wanted || counted.get().elapsed() >= COUNT_INTERVAL;
            counted.update(|last| if counts { Instant::now() } else { last });
            // Other parts of the server report an outage of the store.
            formats.exchange.write(counts).is_ok()
                && changes.read(is_edited, || formats.read().is_ok())
        };
        let reloader = Reloader::start("line-formats", INTERVAL, round);
        Ok(Some(FormatJob { reloader: reloader.context("cannot start a thread")?, file }))
    }

    /// Notes what the settings file has. Call it before the server loads that file. A pipe cannot
    /// be read twice.
    pub(crate) fn watch(source: &SettingsSource) -> Option<SettingsFile> {
        let path = source.file.clone().filter(|path| path.is_file())?;
        let file = WatchedFile::open(path, "settings file");
        Some(SettingsFile { file, flags: source.flags.clone() })
    }

    /// Applies the changes of that file from now on.
    pub(crate) fn follow(&self, file: Option<SettingsFile>) {
        *self.file.lock() = file;
    }

    /// Stores the numbers of records, unless the metadata store does not answer.
    pub(crate) async fn store_counts(&self) {
        self.reloader.reload().await;
    }
}

impl SettingsFile {
    /// Returns whether it has taken a change of the file.
    fn apply(&mut self, formats: &Formats) -> bool {
        let loaded = match self.file.change() {
            None | Some(Change::First) => return false,
            Some(Change::Emptied) => {
                Err(self.file.problem("the file is empty: to remove all, leave a comment in it"))
            }
            Some(Change::Edited) => {
                Settings::load(Some(&self.file.path), &self.flags).map_err(|error| error.0)
            }
        };
        let Ok(settings) = loaded.inspect_err(|problem| {
            tracing::error!("the earlier formats, calls, drop rules and redaction stay: {problem}");
        }) else {
            return false;
        };

        formats.reload(&settings);
        let who = format!("file {}", self.file.path.display());
        let what = "line formats, calls, drop rules and redaction; other settings need a restart";
        AuditEvent::new("settings.reload", &who, None, what.to_owned()).log();
        settings.log_policy();
        true
    }
}

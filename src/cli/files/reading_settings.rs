//! Takes from a settings file only what says how lines are read.
//!
//! The file may be that of a server. Its retention and drop rules would hide lines of the files,
//! and its receivers and stores lie outside this process.

use std::path::PathBuf;

use anyhow::{Context as _, anyhow};
use needle_ingest::IngestSettings;

use crate::cli::arguments::FileArguments;
use crate::settings::{CallTable, Settings};

/// What says how the lines of files are read and stitched.
pub(crate) struct ReadingSettings {
    /// The default settings of ingest, with the line formats and id keys of the file and the flags.
    pub(crate) ingest: IngestSettings,
    pub(crate) calls: Vec<CallTable>,
}

pub(super) fn load(arguments: &FileArguments) -> anyhow::Result<ReadingSettings> {
    let (mut settings, mut calls) = (IngestSettings::default(), Vec::new());
    let variable = std::env::var_os("NEEDLE_CONFIG").filter(|path| !path.is_empty());
    if let Some(path) = arguments.config.clone().or(variable.map(PathBuf::from)) {
        let name = path.display().to_string();
        let text = std::fs::read_to_string(&path)
            .with_context(|| format!("cannot read the settings file {name}"))?;
        let all = Settings::parse(&text, &name).map_err(|error| anyhow!("{error}"))?;
        all.check_calls().map_err(|error| anyhow!("{name}: {error}"))?;
        let IngestSettings { line_formats, request_id_keys, .. } = all.ingest;
        calls = all.calls;
        settings = IngestSettings { line_formats, request_id_keys, ..settings };
        settings.check().map_err(|error| anyhow!("{name}: ingest.{error}"))?;
    }
    settings.request_id_keys.splice(..0, arguments.id_keys.iter().cloned());
    Ok(ReadingSettings { ingest: settings, calls })
}

//! Stores only the parts of large files that a journey needs.
//!
//! Each *pass* sends the batches that may have some texts to a new server, and asks it for the
//! journey. The server lists what it has searched for, and the next pass adds these texts. Once a
//! pass adds none, the server has each record that the journey reads, so its answer is that of all
//! records.
//!
//! Many journeys also read the first requests after some time, to learn who calls whom. No text
//! finds these, so the command then stores everything.

use needle_api::Completeness;
use needle_ingest::BodyFilter;
use needle_storage::predicate::Predicate;

use super::reading_settings::ReadingSettings;
use super::server::{Purpose, TemporaryServer};
use crate::cli::client::Parameters;
use crate::cli::send::{Import, Imported};

/// One pass finds the id, one the ids of its records, and one those of linked spans.
const PASSES_MAX: usize = 4;

/// The journey that a command is going to ask for.
pub(crate) struct WantedJourney {
    pub(crate) id: String,
    pub(crate) options: Parameters,
    /// Whether the command searches for longer ids if no record has this one.
    pub(crate) may_be_prefix: bool,
}

/// Returns a server that has all records which the journey reads; none if it needs all files.
pub(super) fn load(
    import: &Import,
    wanted: &WantedJourney,
    reading: &ReadingSettings,
) -> anyhow::Result<Option<(TemporaryServer, Imported)>> {
    if !import.is_worth_passes() {
        return Ok(None);
    }

    // An empty server shows in which forms the id is looked up.
    let (_, mut reads) = ask(&TemporaryServer::start(Purpose::Ask, reading)?, wanted)?;
    let filter_of = |reads: &[Predicate]| BodyFilter::of(&Predicate::Or(reads.to_vec()));
    for _ in 0..PASSES_MAX {
        let Some(filter) = filter_of(&reads) else { break };
        let server = TemporaryServer::start(Purpose::Ask, reading)?;
        let Some(imported) = import.read_few(&server.client(None), &filter)? else { break };

        let (is_found, further_reads) = ask(&server, wanted)?;
        reads.extend(further_reads);
        if filter_of(&reads).is_some_and(|needed| filter.covers(&needed)) {
            return Ok((is_found || !wanted.may_be_prefix).then_some((server, imported)));
        }
    }
    Ok(None)
}

/// Returns whether the server has the journey, and what it has read for it.
fn ask(server: &TemporaryServer, wanted: &WantedJourney) -> anyhow::Result<(bool, Vec<Predicate>)> {
    let log = server.log_reads();
    let searched = &mut Completeness::default();
    let journey = server.client(None).journey(&wanted.id, &wanted.options, searched)?;
    Ok((journey.is_some(), log.take()))
}

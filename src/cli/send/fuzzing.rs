//! Reads a file as `needle send` does, but without a server, for the fuzz targets.

use std::io::Read as _;
use std::path::Path;
use std::sync::LazyLock;

use clap::Parser;
use indicatif::ProgressBar;
use needle_ingest::TextNotice;
use needle_storage::RawRequest;

use super::input::Input;
use super::pod::Pod;
use super::services::service_of_file;
use super::{BATCH_BYTES, Batch, SendCommand, Sink, protobuf, read_from};

/// A few compressed bytes can hold a file that takes minutes to read.
const FILE_BYTES_MAX: usize = 2 * BATCH_BYTES;

#[derive(Parser)]
struct Arguments {
    #[command(flatten)]
    command: SendCommand,
}

/// Returns the requests for a file. Each batch is cut in two, as for a server that finds it too
/// large.
pub fn requests_of_file(path: &Path) -> anyhow::Result<Vec<RawRequest>> {
    static COMMAND: LazyLock<SendCommand> =
        LazyLock::new(|| Arguments::parse_from(["needle"]).command);
    let input =
        Input { path: Some(path.to_owned()), metadata: Some(path.metadata()?), ..Input::default() };
    let progress = ProgressBar::hidden();
    let mut content = Vec::new();
    // `read_from` reports the error of a damaged file.
    let _ = input.open(&progress)?.take(FILE_BYTES_MAX as u64).read_to_end(&mut content);
    anyhow::ensure!(content.len() < FILE_BYTES_MAX, "the file is too long for fuzzing");
    let mut requests = Requests(Vec::new());
    read_from(&COMMAND, &input, input.open(&progress)?, &mut requests)?;
    Ok(requests.0)
}

/// Returns the length of the complete protobuf messages at the start of a followed file.
pub fn whole_message_bytes(file: &[u8]) -> Option<usize> {
    protobuf::whole_bytes(file)
}

/// Derives the service from the path of a log.
pub fn service_of_path(path: &Path) -> Option<String> {
    Pod::of_path(path).map(|pod| pod.service()).or_else(|| service_of_file(path))
}

struct Requests(Vec<RawRequest>);

impl Sink for Requests {
    fn batch(&mut self, batch: Batch) -> anyhow::Result<()> {
        for part in batch.halves().map_or_else(|| vec![batch], Vec::from) {
            self.0.push(part.target.request(part.body, &Vec::new()));
        }
        Ok(())
    }

    fn reject(&mut self, _: u64, _: &str) {}

    fn notice(&mut self, _: &str, _: TextNotice) {}
}

//! Names a journey that has no spans, by its logs.

use needle_storage::model::Record;
use needle_storage::model::conventions::{METHOD, PATH, ROUTE};
use needle_storage::predicate::Predicate;
use needle_storage::{ReadError, short_message};

use super::first_error;
use super::records::first_records;
use crate::journey::SearchReader;
use crate::output::plain_text::one_line;
use crate::response::{Journey, JourneySummary};

/// The first logs, among which one may name the request.
const LOGS_MAX: usize = 20;
const TITLE_BYTES_MAX: usize = 120;

/// The method and the path in a log of the first service, or else the first message.
pub(crate) fn of(
    read: &impl SearchReader,
    journey: &Journey,
    summary: &JourneySummary,
) -> Result<Option<String>, ReadError> {
    let logs = read.search(&first_records(summary, Predicate::All, LOGS_MAX))?.records;
    let root = journey.nodes.first().map(|root| &*root.service);
    let request = logs.iter().filter(|log| Some(&*log.common().service) == root).find_map(request);
    let message = || {
        let text = logs.iter().find_map(|log| Some((log, first_error::text(log)?)))?;
        short_message(text.0.common(), &text.1).lines().next().map(str::to_owned)
    };
    Ok(request.or_else(message).map(|title| one_line(&title, TITLE_BYTES_MAX)))
}

fn request(log: &Record) -> Option<String> {
    let attributes = &log.common().attributes;
    let path = ROUTE.value_in(attributes).or_else(|| PATH.value_in(attributes))?;
    Some(format!("{} {}", METHOD.value_in(attributes)?.text(), path.text()))
}

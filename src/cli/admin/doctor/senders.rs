//! Reports the senders that the server has refused lately, from its status.

use jiff::{SignedDuration, Timestamp};
use serde::Deserialize;

use super::{CheckResult, CheckStatus};
use crate::cli::client::Client;

const LATELY: SignedDuration = SignedDuration::from_mins(15);

#[derive(Deserialize)]
struct Status {
    refused: Vec<Sender>,
}

#[derive(Deserialize)]
struct Sender {
    peer: String,
    listener: String,
    reason: String,
    last: Timestamp,
}

/// A warning for each sender. The other checks say why a status cannot be read.
pub(super) fn findings(client: &Client) -> Vec<CheckResult> {
    let status = client.ask::<Status>("/api/v1/status", &Vec::new());
    let senders = status.into_iter().flat_map(|status| status.refused);
    let warning = |Sender { peer, listener, reason, .. }| {
        let found = format!("{peer}: {reason}").replace(char::is_control, " ");
        let fix = "correct this at its source; the warning ends 15 minutes after the last fault";
        CheckResult::new(&format!("sender to {listener}"), CheckStatus::Warning, found, fix)
    };
    senders.filter(|it| Timestamp::now().duration_since(it.last) < LATELY).map(warning).collect()
}

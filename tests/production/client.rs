//! Sends HTTP requests over connections that stay open, as browsers and shippers do.

use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::Value;
use ureq::http::Response;

pub(crate) const TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) fn agent() -> ureq::Agent {
    let settings = ureq::Agent::config_builder().http_status_as_error(false).proxy(None);
    settings.timeout_global(Some(TIMEOUT)).build().into()
}

/// The body of a response, which must be a success.
pub(crate) fn body(response: Response<ureq::Body>) -> Result<String> {
    let status = response.status();
    let reader = response.into_body().into_with_config().limit(u64::MAX);
    let text = String::from_utf8_lossy(&reader.read_to_vec()?).into_owned();
    ensure!(status.is_success(), "status {status}: {text}");
    Ok(text)
}

/// The answer to a query, which must not be partial.
pub(crate) fn answer(response: Response<ureq::Body>) -> Result<Value> {
    let answer: Value = body(response)?.parse()?;
    ensure!(answer["completeness"]["state"] != "partial", "{}", answer["completeness"]);
    Ok(answer)
}

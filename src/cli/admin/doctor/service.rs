//! Checks the systemd service. Root can read and write more than the service, so only systemd
//! knows whether it starts.

use super::{CheckResult, CheckStatus};
use crate::settings::{Settings, SettingsSource};

/// Returns nothing unless the settings are those of the service.
pub(super) fn finding(source: &SettingsSource, settings: &Settings) -> Option<CheckResult> {
    let service = source.service.as_ref()?;
    let result = |status, found: &str, fix| CheckResult::new("service", status, found, fix);
    if let Err(error) = source.check_service(settings) {
        let fix = "correct this, because the other checks are of other settings";
        return Some(result(CheckStatus::Warning, &error.0, fix));
    }
    Some(match service.process {
        Some(process) => CheckResult::good("service", format!("running as process {process}")),
        None if service.has_failed => {
            result(CheckStatus::Broken, "it has failed", "read `journalctl -u needle`")
        }
        None => {
            let fix = "run `systemctl start needle`, unless you start the server in another way";
            result(CheckStatus::Skipped, "systemd does not run it", fix)
        }
    })
}

//! Checks the bucket of a cluster.

use needle_storage::BucketVersioning;

use super::{CheckResult, CheckStatus};
use crate::settings::Settings;

const CHECK: &str = "bucket";

/// Says whether the bucket keeps deleted records; none if the settings name no bucket.
///
/// It is never a warning: needle cannot read lifecycle rules, so adding one would not end it.
pub(super) fn versioning(settings: &Settings) -> Option<CheckResult> {
    let cluster = settings.node().filter(|cluster| !cluster.store.starts_with("file:"))?;
    let unknown = "it is unknown whether the bucket keeps deleted records in noncurrent versions";
    let found = match BucketVersioning::of_cluster(cluster) {
        Ok(BucketVersioning::Disabled) => {
            return Some(CheckResult::good(CHECK, "new objects get no versions"));
        }
        Ok(BucketVersioning::Enabled) => BucketVersioning::EFFECT.to_owned(),
        Ok(BucketVersioning::Unknown) => unknown.to_owned(),
        Err(error) => {
            let found = format!("{unknown}: {error}");
            let fix = "run this with the credentials of a node";
            return Some(CheckResult::new(CHECK, CheckStatus::Skipped, found, fix));
        }
    };
    Some(CheckResult::new(CHECK, CheckStatus::Good, found, BucketVersioning::REMEDY))
}

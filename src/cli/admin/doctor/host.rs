//! Checks the machine: program, disk, clock, limits of the process.

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use needle_storage::{FolderHealth, folder_health, formats};

use super::{CheckResult, CheckStatus};
use crate::settings::Settings;

/// Less free space than this is a warning, in bytes: enough for a log file, a flush and a merge.
const FREE_BYTES_LOW: u64 = 2 << 30;
/// Less than this is an error.
const FREE_BYTES_NONE: u64 = 256 << 20;
/// A slower sync delays every sender.
const SYNC_SLOW: Duration = Duration::from_millis(200);
/// Each connection and each open shard needs one.
const DESCRIPTORS_LOW: u64 = 4096;

pub(super) fn version() -> CheckResult {
    let formats: Vec<String> =
        formats().iter().map(|(what, version)| format!("{what} {version}")).collect();
    CheckResult::good(
        "program",
        format!("needle {}, writes {}", env!("NEEDLE_VERSION"), formats.join(", ")),
    )
}

pub(super) fn disk(settings: &Settings) -> Vec<CheckResult> {
    let folder = &settings.storage.data;
    let health = match folder_health(folder) {
        Ok(health) => health,
        Err(error) => {
            let fix = "allow this user to read it, or choose another folder with --data";
            return vec![CheckResult::new(
                "disk",
                CheckStatus::Broken,
                format!("{} cannot be read: {error}", folder.display()),
                fix,
            )];
        }
    };
    vec![place(settings, &health), space(&health), sync(&health)]
}

/// Where the folder is.
fn place(settings: &Settings, health: &FolderHealth) -> CheckResult {
    let (folder, system) = (settings.storage.data.display(), &health.file_system.name);
    let there = match (&health.holder, health.exists) {
        (Some(process), _) => format!("{folder} on {system}, in use by process {process}"),
        (None, true) => format!("{folder} on {system}, not in use"),
        (None, false) => format!("{folder} does not exist yet and will be created, on {system}"),
    };
    if let Some(error) = &health.lock_failure {
        let found = format!("{folder} on {system} cannot be locked: {error}");
        let fix = "allow this user to read it; on NFS start the lock service, or choose a folder on \
                   a local disk with --data";
        return CheckResult::new("data folder", CheckStatus::Broken, found, fix);
    }
    if health.file_system.is_remote {
        let fix = "use a local disk: locks and syncs are not reliable on all network file \
                   systems";
        return CheckResult::new("data folder", CheckStatus::Warning, there, fix);
    }
    if health.file_system.is_volatile {
        let fix = "the data is lost with the container or at a reboot: choose another folder with \
                   --data";
        return CheckResult::new("data folder", CheckStatus::Warning, there, fix);
    }
    CheckResult::good("data folder", there)
}

fn space(health: &FolderHealth) -> CheckResult {
    let system = &health.file_system;
    let found = format!("{} MiB of {} MiB free", system.free_bytes >> 20, system.total_bytes >> 20);
    match system.free_bytes {
        ..FREE_BYTES_NONE => CheckResult::new(
            "disk space",
            CheckStatus::Broken,
            found,
            "free some space, or keep records for a shorter time with --retention",
        ),
        FREE_BYTES_NONE..FREE_BYTES_LOW => CheckResult::new(
            "disk space",
            CheckStatus::Warning,
            found,
            "free some space before it is full",
        ),
        _ => CheckResult::good("disk space", found),
    }
}

fn sync(health: &FolderHealth) -> CheckResult {
    let folder = health.looked_at.display();
    match &health.synced {
        Ok(took) if *took > SYNC_SLOW => {
            let found =
                format!("writing and syncing a file in {folder} took {} ms", took.as_millis());
            CheckResult::new(
                "disk sync",
                CheckStatus::Warning,
                found,
                "clients wait for each sync: use a faster or less busy disk",
            )
        }
        Ok(took) => CheckResult::good(
            "disk sync",
            format!(
                "writing and syncing a file in {folder} took {:.1} ms",
                took.as_secs_f64() * 1e3
            ),
        ),
        Err(error) => {
            let found = format!("cannot write and sync a file in {folder}: {error}");
            CheckResult::new(
                "disk sync",
                CheckStatus::Broken,
                found,
                "allow this user to write there, free some space, or choose another folder with --data",
            )
        }
    }
}

/// Whether the clock has a plausible time, and runs as fast as the monotonic one.
pub(super) fn clock() -> CheckResult {
    const YEAR_2024: u64 = 1_704_067_200;
    const YEAR_2100: u64 = 4_102_444_800;
    const WATCHED: Duration = Duration::from_millis(100);
    let (begun, steady) = (SystemTime::now(), Instant::now());
    std::thread::sleep(WATCHED);
    let elapsed = steady.elapsed();
    let Ok(told) = SystemTime::now().duration_since(begun) else {
        return CheckResult::new(
            "clock",
            CheckStatus::Broken,
            "the clock went backwards during the check",
            "check the time synchronization: chronyc tracking, timedatectl",
        );
    };
    let apart = told.abs_diff(elapsed);
    let since_epoch = begun.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
    if !(YEAR_2024..YEAR_2100).contains(&since_epoch) {
        return CheckResult::new(
            "clock",
            CheckStatus::Broken,
            format!("the time is wrong: {since_epoch} s since 1970"),
            "set the clock: no record expires while the time is wrong",
        );
    }
    if apart > WATCHED / 4 {
        let found = format!(
            "the clock advanced by {1} ms in {0} ms",
            elapsed.as_millis(),
            told.as_millis()
        );
        return CheckResult::new(
            "clock",
            CheckStatus::Warning,
            found,
            "check the time synchronization: chronyc tracking, timedatectl",
        );
    }
    CheckResult::good(
        "clock",
        format!("steady (off by {} µs in {} ms)", apart.as_micros(), elapsed.as_millis()),
    )
}

pub(super) fn descriptors() -> CheckResult {
    let limit = rustix::process::getrlimit(rustix::process::Resource::Nofile);
    let words = |limit: Option<u64>| {
        limit.map_or_else(|| "unlimited".to_owned(), |limit| limit.to_string())
    };
    let found =
        format!("limit {}, can be raised to {}", words(limit.current), words(limit.maximum));
    match limit.current {
        Some(current) if current < DESCRIPTORS_LOW => {
            let fix = format!(
                "each connection and open shard needs one: allow {DESCRIPTORS_LOW} with ulimit \
                    -n, or LimitNOFILE in systemd"
            );
            CheckResult::new("open files", CheckStatus::Warning, found, fix)
        }
        _ => CheckResult::good("open files", found),
    }
}

/// Whether the sizes in the settings fit into the memory limit.
pub(super) fn memory(settings: &Settings) -> Option<CheckResult> {
    let limit = settings.memory.limit.as_ref()?;
    let fix = "remove memory sizes from the settings file, or raise the limit";
    Some(match settings.memory_warning() {
        Some(warning) => CheckResult::new("memory", CheckStatus::Warning, warning, fix),
        None => {
            let (needed, limit_mib) = (settings.memory_bytes() >> 20, limit.bytes >> 20);
            let found = format!(
                "buffers and caches take up to {needed} of {limit_mib} MiB ({})",
                limit.origin
            );
            CheckResult::good("memory", found)
        }
    })
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;

    use needle_storage::FileSystem;

    use super::*;

    fn health(name: &str, free_bytes: u64) -> FolderHealth {
        let file_system = FileSystem {
            name: name.to_owned(),
            is_remote: name == "nfs",
            is_volatile: name == "tmpfs",
            free_bytes,
            total_bytes: 100 << 30,
        };
        FolderHealth {
            looked_at: PathBuf::from("/srv"),
            exists: true,
            file_system,
            synced: Ok(Duration::from_millis(3)),
            holder: None,
            lock_failure: None,
        }
    }

    #[test]
    fn network_and_volatile_file_systems_are_warned_of() {
        let settings = Settings::default();
        assert_eq!(place(&settings, &health("ext4", 1)).state, CheckStatus::Good);
        assert_eq!(place(&settings, &health("nfs", 1)).state, CheckStatus::Warning);
        assert_eq!(place(&settings, &health("tmpfs", 1)).state, CheckStatus::Warning);
        let lock_failure = Some("No locks available".to_owned());
        let unlocked = FolderHealth { lock_failure, ..health("nfs", 1) };
        assert_eq!(place(&settings, &unlocked).state, CheckStatus::Broken);
    }

    #[test]
    fn little_space_is_a_warning_and_none_an_error() {
        let states = [50 << 30, 1 << 30, 10 << 20]
            .map(|free_bytes| space(&health("ext4", free_bytes)).state);
        assert_eq!(states, [CheckStatus::Good, CheckStatus::Warning, CheckStatus::Broken]);
    }

    #[test]
    fn a_slow_sync_is_a_warning_and_a_failed_one_an_error() {
        let with = |synced| sync(&FolderHealth { synced, ..health("ext4", 1) }).state;
        assert_eq!(with(Ok(Duration::from_millis(2))), CheckStatus::Good);
        assert_eq!(with(Ok(Duration::from_secs(2))), CheckStatus::Warning);
        assert_eq!(with(Err("no".to_owned())), CheckStatus::Broken);
    }
}

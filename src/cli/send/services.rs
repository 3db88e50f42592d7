//! Names the service and the instance of a file by its path.

use std::path::Path;

/// These names of files say which lines they have, and not whose.
const GENERIC_FILES: [&str; 25] = [
    "access",
    "all",
    "app",
    "application",
    "combined",
    "console",
    "current",
    "debug",
    "development",
    "err",
    "error",
    "errors",
    "info",
    "latest",
    "log",
    "logs",
    "main",
    "out",
    "output",
    "production",
    "server",
    "stderr",
    "stdout",
    "warn",
    "warning",
];
const GENERIC_FOLDERS: [&str; 6] = ["log", "logs", "tmp", "var", "data", "archive"];

/// The name of a folder, if it is telling: not `logs`, and not a date.
pub(super) fn service_of_folder(folder: &Path) -> Option<String> {
    let name = folder.file_name()?.to_string_lossy();
    let is_generic = GENERIC_FOLDERS.contains(&name.to_ascii_lowercase().as_str());
    (!is_generic && name.chars().any(char::is_alphabetic)).then(|| name.into_owned())
}

/// The name of a file up to its first dot, without the numbers behind a dash: `api` for
/// `api-2.log` and `api_2026-11-20.log`.
pub(super) fn service_of_file(path: &Path) -> Option<String> {
    Some(without_numbers(&stem(path)?).to_owned())
}

/// The service of a file that was found in a folder. `of_folder` is that of the nearest one.
pub(super) fn service_in_folder(path: &Path, of_folder: Option<String>) -> Option<String> {
    let own = service_of_file(path);
    let is_generic = |name: &String| GENERIC_FILES.contains(&name.to_ascii_lowercase().as_str());
    if own.as_ref().is_none_or(is_generic) { of_folder.or(own) } else { own }
}

/// `api-2` for `api-2.log`. A longer number is a date or a process.
pub(super) fn instance_of_file(path: &Path) -> Option<String> {
    let stem = stem(path)?;
    let number_bytes = stem.len() - without_numbers(&stem).len();
    (2..=3).contains(&number_bytes).then_some(stem)
}

fn stem(path: &Path) -> Option<String> {
    let name = path.file_name()?.to_string_lossy();
    let stem = name.trim_start_matches('.').split('.').next().unwrap_or_default();
    stem.chars().any(char::is_alphabetic).then(|| stem.to_owned())
}

fn without_numbers(mut stem: &str) -> &str {
    while let Some((name, number)) = stem.rsplit_once(['-', '_'])
        && number.parse::<u64>().is_ok()
    {
        stem = name;
    }
    stem
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_numbered_files_of_a_service_are_its_instances() {
        for (file, service, instance) in [
            ("api-1.log", "api", Some("api-1")),
            ("api_12.log.3.gz", "api", Some("api_12")),
            ("api-2026-11-20.log", "api", None),
            ("s3.log", "s3", None),
            ("nova-api.log", "nova-api", None),
        ] {
            assert_eq!(service_of_file(Path::new(file)).as_deref(), Some(service));
            assert_eq!(instance_of_file(Path::new(file)).as_deref(), instance);
        }
    }
}

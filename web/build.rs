//! Builds the browser UI (`web/ui`) with npm if the feature `ui` is enabled and `ui/dist` is
//! missing or older than its sources. The crate embeds `ui/dist`.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::SystemTime;

/// The oldest major version of Node.js, as `engines` in `ui/package.json`.
const NODE_MIN: u32 = 26;
const UI: &str = "ui";
const LOCK_FILE: &str = "ui/package-lock.json";
/// npm writes this file last, after it installed everything.
const INSTALLED: &str = "ui/node_modules/.package-lock.json";
/// The output of the build.
const PAGE: &str = "ui/dist/index.html";
/// The names of files and folders that the page does not depend on.
const NO_SOURCES: [&str; 4] = ["node_modules", "dist", "e2e", "README.md"];

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    if std::env::var_os("CARGO_FEATURE_UI").is_none() {
        return;
    }
    if let Err(reason) = keep_fresh() {
        println!("cargo::error={reason}");
    }
}

/// Builds the UI unless `ui/dist` is newer than its sources.
fn keep_fresh() -> Result<(), String> {
    for source in sources()? {
        println!("cargo::rerun-if-changed={}", source.display());
    }
    // Run this script again if `dist` is deleted.
    println!("cargo::rerun-if-changed={PAGE}");
    if is_fresh()? {
        return Ok(());
    }
    require_node()?;
    // Cargo can build two profiles at the same time. The second build waits here, and then finds
    // the UI up to date.
    let lock = File::open(LOCK_FILE)
        .map_err(|error| format!("web/{LOCK_FILE} cannot be read: {error}"))?;
    lock.lock().map_err(|error| format!("web/{LOCK_FILE} cannot be locked: {error}"))?;
    if is_fresh()? {
        return Ok(());
    }
    if modified(Path::new(INSTALLED)) < modified(Path::new(LOCK_FILE)) {
        npm(&["ci", "--no-audit", "--no-fund"])?;
    }
    npm(&["run", "build"])?;
    date_back().map_err(|error| format!("`npm run build` in web/ui left no usable {PAGE}: {error}"))
}

/// The source files of the UI: all files below `ui`, except hidden ones and [`NO_SOURCES`].
fn sources() -> Result<Vec<PathBuf>, String> {
    find_sources()
        .map_err(|error| format!("the sources of the browser UI in web/ui cannot be read: {error}"))
}

fn find_sources() -> io::Result<Vec<PathBuf>> {
    let mut files = vec![PathBuf::from("openapi.json")];
    let mut folders = vec![PathBuf::from(UI)];
    while let Some(folder) = folders.pop() {
        // Include the folder, so that a new file is noticed. Exclude `ui` itself, because it also
        // changes when something is installed or built in it.
        if folder != Path::new(UI) {
            files.push(folder.clone());
        }
        for entry in fs::read_dir(&folder)? {
            let entry = entry?;
            let name = entry.file_name();
            if NO_SOURCES.iter().any(|other| name == OsStr::new(other))
                || name.to_string_lossy().starts_with('.')
            {
                continue;
            }
            let kind = entry.file_type()?;
            if kind.is_dir() {
                folders.push(entry.path());
            } else if kind.is_file() {
                files.push(entry.path());
            }
        }
    }
    Ok(files)
}

fn modified(path: &Path) -> Option<SystemTime> {
    fs::metadata(path).and_then(|metadata| metadata.modified()).ok()
}

/// The modification time of the newest source file. It is read again after a build, because the
/// build may write type declarations.
fn newest_source() -> Result<Option<SystemTime>, String> {
    Ok(sources()?.iter().filter_map(|source| modified(source)).max())
}

fn is_fresh() -> Result<bool, String> {
    let newest = newest_source()?;
    Ok(modified(Path::new(PAGE)).is_some_and(|built| Some(built) >= newest))
}

/// Sets the modification time of the page to that of the newest source. Otherwise the page would be
/// newer than the last run of this script, and Cargo would run it again.
fn date_back() -> io::Result<()> {
    let newest = newest_source().map_err(io::Error::other)?;
    File::options().append(true).open(PAGE)?.set_modified(newest.unwrap_or_else(SystemTime::now))
}

fn require_node() -> Result<(), String> {
    let way_out = "install it, or leave the UI out with `--no-default-features --features kafka`";
    let output = Command::new("node").arg("--version").output().map_err(|_| {
        format!("the browser UI is built with Node >= {NODE_MIN}, which is not there: {way_out}")
    })?;
    let version = String::from_utf8_lossy(&output.stdout).trim().to_owned();
    match major_version(&version) {
        Some(found) if found >= NODE_MIN => Ok(()),
        _ => Err(format!(
            "the browser UI needs Node >= {NODE_MIN}, but `node --version` is {version:?}: \
             {way_out}"
        )),
    }
}

/// The 26 of `v26.15.1`.
fn major_version(text: &str) -> Option<u32> {
    let (major, _) = text.strip_prefix('v')?.split_once('.')?;
    major.parse().ok()
}

fn npm(arguments: &[&str]) -> Result<(), String> {
    let program = if cfg!(windows) { "npm.cmd" } else { "npm" };
    let shown = format!("npm {}", arguments.join(" "));
    let output = Command::new(program)
        .args(arguments)
        .current_dir(UI)
        .stdin(Stdio::null())
        .output()
        .map_err(|error| format!("`{shown}` cannot be started ({error}): npm comes with Node"))?;
    if output.status.success() {
        return Ok(());
    }
    for said in [output.stdout, output.stderr] {
        for line in String::from_utf8_lossy(&said).lines() {
            println!("cargo::warning={line}");
        }
    }
    Err(format!("`{shown}` in web/ui failed with {}: its words stand above", output.status))
}

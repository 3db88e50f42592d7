//! Provides what several test suites share: the program as a process, generated records, and the
//! oracle that compares stored records with sent ones.
//!
//! This crate uses no other crate of the workspace, so a change of the product does not rebuild it.
#![allow(clippy::unwrap_used, missing_docs)]

pub mod campaign;
pub mod compat;
pub mod csv;
pub mod files;
pub mod generated;
pub mod grafana;
pub mod harness;
pub mod kafka;
pub mod memory_limit;
pub mod oracle;
pub mod planted;
pub mod protocols;
pub mod random;
pub mod recipes;
pub mod relations;
pub mod removal;
pub mod senders;
pub mod text_lines;
pub mod tools;
pub mod unsynced;
pub mod webhook;
pub mod workload;

use std::path::PathBuf;

/// A folder of the public data sets, which are not in the repository. Only `make interop` says
/// where they are.
pub fn public_data(name: &str) -> PathBuf {
    let all = std::env::var_os("INTEROP_DATA").expect("`make interop` sets INTEROP_DATA");
    let folder = PathBuf::from(all).join(name);
    assert!(folder.is_dir(), "{} is missing: see docs/internals/testing.md", folder.display());
    folder
}

/// The folder with the built program, such as `target/debug`. Cargo keeps its lock file there, and
/// the tests at a depth that differs between its versions.
fn profile_folder() -> PathBuf {
    let test = std::env::current_exe().unwrap();
    let folder = test.ancestors().find(|folder| folder.join(".cargo-lock").is_file());
    folder.expect("a test runs in Cargo's target folder").to_owned()
}

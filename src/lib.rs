//! Stores logs and traces and shows the whole journey of a request across all services.

mod address;
mod allocator;
mod auth_setup;
mod cli;
mod container;
mod demo;
mod duration;
mod exit;
mod formats;
#[doc(hidden)]
pub mod fuzzing;
mod http_client;
mod jobs;
mod memory;
mod missing_input;
mod oidc;
mod serve;
mod server;
mod settings;
mod shutdown;
mod statement_process;
mod status;
mod systemd;
mod telemetry;
mod temporary_folder;
mod terminal;
mod tokens;
mod waiting;

// Cargo would warn of an unused dependency. `Cargo.toml` says why the program has it.
use unicode_ident as _;

pub use cli::main;

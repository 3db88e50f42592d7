//! Several nodes on one machine, with a PostgreSQL server and an S3 server of their own: every
//! record that any node acknowledged is found on every query node, once, whatever dies.
//!
//! `make soak IN=cluster ONLY=campaign DURATION=600` runs the campaign for longer.
#![allow(clippy::unwrap_used, clippy::print_stdout)]

mod access;
mod addresses;
mod alerts;
mod answers;
mod backlog;
mod backup_identity;
mod buckets;
mod campaign;
mod certificates;
mod claims;
mod compat;
mod compound;
mod contract;
mod copies;
mod costs;
mod cursors;
mod delay;
mod deletion;
mod distributed;
mod failures;
mod google;
mod grafana;
mod healing;
mod history;
mod holders;
mod merges;
mod metrics_page;
mod network;
mod nodes;
mod object_store;
mod old_data;
mod outages;
mod own_time;
mod postgresql;
mod protocols;
mod proxy;
mod real_stores;
mod records;
mod recovery;
mod relay;
mod repeats;
mod roles;
mod servers;
mod sessions;
mod start;
mod tokens_required;
mod upgrade;

use needle_test_support::{harness, random, tools, webhook};

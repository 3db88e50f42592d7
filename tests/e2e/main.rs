//! Tests the compiled program from the outside, by its public interfaces.
//!
//! `harness` starts and stops the program, `otlp` creates the requests of SDKs, and `trace_formats`
//! sends traces from other formats. Each of the other files tests one feature.
#![allow(clippy::unwrap_used)]

mod otlp;
mod trace_formats;

mod access;
mod accounting;
mod after_flush;
mod aggregation;
mod alerts;
mod bad_input;
mod check;
mod closing_senders;
mod command_line;
mod compare;
mod compat;
mod conventions;
mod counts;
mod crash;
mod data_control;
mod deletion;
mod demo;
mod deploy;
mod doctor;
mod drop_words;
mod duckdb;
mod edge_cases;
mod encrypted;
mod errors;
mod export;
mod files;
mod follow;
mod found;
mod grafana;
mod guard;
mod help_examples;
mod hostile;
mod hostile_clients;
mod hostile_text;
mod ingest;
mod interop;
mod journey;
mod json_logs;
mod line_reading;
mod log_forms;
mod log_lines;
mod log_shape;
mod lost_spans;
mod mcp;
mod metrics;
mod nezha;
mod openstack;
mod ordinary_clients;
mod original_lines;
mod patterns;
mod profile;
mod protocols;
mod proxy;
mod query_budget;
mod reading;
mod real_app;
mod recipes;
mod relations;
mod removal;
mod repeats;
mod retention;
mod roles;
mod routes;
mod sdk;
mod search;
mod send;
mod skipped_values;
mod systemd;
mod tail;
mod tenants;
mod terminal;
mod timeouts;
mod traces;
mod typed_queries;
mod ui;
mod whole_lines;
mod why;
mod words;

use needle_test_support::{harness, tools, webhook};

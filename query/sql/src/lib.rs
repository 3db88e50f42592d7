#![doc = include_str!("../README.md")]

mod cancellation;
mod columns;
mod distributed;
mod error;
mod execute;
mod journey_tables;
mod json;
mod limits;
mod memory_charge;
mod mixed_types;
mod named_journeys;
mod names;
mod numbers;
mod planning;
mod pushdown;
mod rows;
mod select;
mod session;
mod statement;
pub mod steps;
mod syntax;
mod table_provider;
mod untyped;
mod walk;
mod window_functions;
mod worker;

pub use error::SqlError;
pub use execute::Executor;
pub use limits::REGEX_BYTES_MAX;
pub use memory_charge::MemoryCharge;
pub use named_journeys::{JourneyTables, NamedJourney, NamedJourneyVisitor, NodeRow};
pub use names::NameResolver;
pub use rows::Rows;
pub use select::run_statement;
pub use table_provider::QuerySource;

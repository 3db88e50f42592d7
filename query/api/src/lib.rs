#![doc = include_str!("../README.md")]

pub mod alert;
mod charts;
mod compare;
mod completeness;
mod description;
mod errors;
mod fields;
mod ids;
mod journey;
mod journeys;
mod operation;
mod patterns;
mod reading;
pub mod record;
mod search;
mod services;
pub mod time;
mod tree;
mod value;
mod why;

pub use charts::*;
pub use compare::*;
pub use completeness::*;
pub use description::*;
pub use errors::*;
pub use fields::*;
pub use ids::*;
pub use journey::*;
pub use journeys::*;
pub use operation::*;
pub use patterns::*;
pub use reading::{lenient, name_of};
pub use search::*;
pub use services::*;
pub use tree::*;
pub use why::*;

#![doc = include_str!("../README.md")]

pub mod alert;
mod calls;
mod charts;
mod compare;
mod completeness;
mod deletion;
mod description;
mod errors;
mod fields;
mod formats;
mod ids;
mod journey;
mod journeys;
mod operation;
pub mod otlp;
mod patterns;
mod prompts;
pub mod record;
mod remark;
mod row;
mod search;
mod services;
mod stated_calls;
pub mod time;
mod tree;
mod value;
mod why;

pub use calls::*;
pub use charts::*;
pub use compare::*;
pub use completeness::*;
pub use deletion::*;
pub use description::*;
pub use errors::*;
pub use fields::*;
pub use formats::*;
pub use ids::*;
pub use journey::*;
pub use journeys::*;
pub use operation::*;
pub use patterns::*;
pub use prompts::prompt_text;
pub use remark::*;
pub use row::*;
pub use search::*;
pub use services::*;
pub use stated_calls::*;
pub use tree::*;
pub use why::*;

/// The name that a variant of an enum has in JSON.
pub fn name_of(variant: impl serde::Serialize) -> String {
    match serde_json::to_value(variant) {
        Ok(serde_json::Value::String(name)) => name,
        _ => "unknown".to_owned(),
    }
}

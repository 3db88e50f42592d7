//! The calls between services that users state.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// That one service calls another one, or never does.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct StatedCall {
    /// The service that calls.
    pub from: String,
    /// The service that is called.
    pub to: String,
    /// Whether it never does.
    #[serde(default)]
    pub never: bool,
}

impl StatedCall {
    /// The longest name of a service in a statement.
    const NAME_BYTES_MAX: usize = 1_024;

    /// Says why it is invalid, if it is.
    pub fn check(&self) -> Result<(), String> {
        let is_name = |name: &String| {
            let is_plain = name.trim() == name && !name.contains(char::is_control);
            is_plain && (1..=StatedCall::NAME_BYTES_MAX).contains(&name.len())
        };
        if !is_name(&self.from) || !is_name(&self.to) {
            return Err(
                "`from` and `to` must each name a service, without blanks around it".to_owned()
            );
        }
        if self.from == self.to {
            return Err("`from` and `to` are the same service: name two".to_owned());
        }
        Ok(())
    }

    /// The statement about two services among some. Of several, the last counts.
    pub fn find<'a>(all: &'a [StatedCall], from: &str, to: &str) -> Option<&'a StatedCall> {
        all.iter().rev().find(|call| call.from == from && call.to == to)
    }
}

/// The calls that are stated for a tenant.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct StatedCallsAnswer {
    /// Those of the settings file.
    pub of_settings: Vec<StatedCall>,
    /// Those that admins have saved. They override the settings file.
    pub saved: Vec<StatedCall>,
}

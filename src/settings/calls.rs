//! Reads the calls between services that the settings state.

use std::collections::HashMap;

use needle_api::StatedCall;
use needle_storage::model::Tenant;
use serde::{Deserialize, Serialize};

use super::Settings;

/// `[[calls]]`.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct CallTable {
    from: String,
    to: String,
    #[serde(default)]
    never: bool,
    tenant: Option<Tenant>,
}

impl CallTable {
    fn call(&self) -> StatedCall {
        StatedCall { from: self.from.clone(), to: self.to.clone(), never: self.never }
    }
}

impl Settings {
    /// Each stated call with its tenant, or none for all.
    pub(crate) fn stated_calls(&self) -> Vec<(Option<Tenant>, StatedCall)> {
        self.calls.iter().map(|table| (table.tenant.clone(), table.call())).collect()
    }

    pub(crate) fn check_calls(&self) -> Result<(), String> {
        let mut stated = HashMap::new();
        for table @ CallTable { from, to, never, tenant } in &self.calls {
            let place = format!("calls, from {from:?} to {to:?}");
            table.call().check().map_err(|problem| format!("{place}: {problem}"))?;
            if stated.insert((from, to, tenant), never).is_some_and(|earlier| earlier != never) {
                return Err(format!("{place}: another table says the opposite: remove one"));
            }
        }
        Ok(())
    }
}

//! Evaluates alert rules, and keeps what they have found.
//!
//! # Terms
//!
//! - **Rule**: a query, and the window of time on which it runs again and again.
//! - **Finding**: a row of its table, or a cause. Its labels say what it is about.
//! - **Alert**: the findings with the same labels in successive evaluations. It is *pending* for
//!   the time `for` of its rule, then it *fires* until an evaluation lacks the finding.
//!
//! # Steps
//!
//! 1. [`rule`] reads and checks a rule.
//! 2. [`evaluate`] runs its query, and [`findings`] labels the rows and bounds their number.
//! 3. [`evidence`] adds sample lines and the cause to the findings that are about to fire.
//! 4. [`state`] starts and ends alerts, and [`store`] keeps them.
//!
//! [`preview`] takes steps 2 and 4 on stored records. The time is always an argument. The program
//! has the schedule, and sends the alerts.

mod alert;
mod evaluate;
mod evidence;
mod findings;
mod labels;
mod preview;
mod queries;
mod quotes;
mod rule;
mod shared_causes;
mod state;
mod store;
#[cfg(test)]
mod tests;

pub use alert::{Alert, AlertCause, AlertEvidence};
pub use findings::Evaluation;
pub use preview::{Preview, PreviewRequest};
pub(crate) use quotes::whole_quotes;
pub use rule::{Labels, Rule, RuleId, RuleSource, RuleText};
pub use shared_causes::SharedCauses;
pub use state::RuleState;
pub use store::{AlertStore, AlertStoreError, ListedRule, RuleAccess, RuleList, StoredRules};

//! Keeps the calls that users have stated, in the settings file and through the API.

use std::collections::HashMap;
use std::sync::Arc;

use needle_storage::model::Tenant;
use needle_storage::{DocumentKey, DocumentKind, MetadataError, MetadataStore};
use parking_lot::RwLock;

use crate::response::{StatedCall, StatedCallsAnswer};

/// A tenant saves at most so many calls.
const SAVED_CALLS_MAX: usize = 2_000;

/// The stated calls of a server. The methods with a store block.
#[derive(Debug, Default)]
pub struct StatedCalls {
    /// Each with its tenant, or none for all.
    of_settings: RwLock<Vec<(Option<Tenant>, StatedCall)>>,
    saved: RwLock<HashMap<Tenant, Vec<StatedCall>>>,
}

fn kind() -> DocumentKind {
    DocumentKind::new("stated-calls").expect("the name is valid")
}

impl StatedCalls {
    /// Takes those of the settings file, each with its tenant, or none for all.
    pub fn set_of_settings(&self, calls: Vec<(Option<Tenant>, StatedCall)>) {
        *self.of_settings.write() = calls;
    }

    /// Takes those that a store has.
    pub fn read(&self, store: &dyn MetadataStore) -> Result<(), MetadataError> {
        // A slower reader must not replace what a later one has found.
        let mut saved = self.saved.upgradable_read();
        let mut found = HashMap::new();
        for document in store.list(&kind())? {
            match (document.key.tenant(), serde_json::from_slice(&document.content)) {
                (Some(tenant), Ok(calls)) => found.extend([(tenant.clone(), calls)]),
                (_, Err(error)) => {
                    tracing::warn!("{} is not used: {error}", store.place(&document.key));
                }
                (None, _) => {}
            }
        }
        saved.with_upgraded(|saved| *saved = found);
        Ok(())
    }

    /// Saves a statement in place of that about the same services. Without `is_kept`, it only
    /// removes that one. The inner error says why it is refused.
    pub fn save(
        &self,
        store: &dyn MetadataStore,
        tenant: &Tenant,
        call: &StatedCall,
        is_kept: bool,
    ) -> Result<Result<(), String>, MetadataError> {
        let change = |content: &mut Option<Vec<u8>>| {
            call.check()?;
            let all = content.as_deref().map(serde_json::from_slice::<Vec<StatedCall>>).transpose();
            let mut all = all.map_err(|error| error.to_string())?.unwrap_or_default();
            all.retain(|old| (&old.from, &old.to) != (&call.from, &call.to));
            all.extend(is_kept.then(|| call.clone()));
            if all.len() > SAVED_CALLS_MAX {
                return Err(format!("{SAVED_CALLS_MAX} calls are saved already: remove one"));
            }
            *content = (!all.is_empty()).then(|| serde_json::to_vec(&all).expect("a plain struct"));
            Ok(())
        };
        let key =
            DocumentKey::new(Some(tenant.clone()), kind(), "calls").expect("the name is valid");
        let saved = store.update(&key, |content| Ok::<_, MetadataError>(change(content)))?;
        self.read(store).map(|()| saved)
    }

    /// Those of a tenant, by where they were stated.
    pub fn list(&self, tenant: &Tenant) -> StatedCallsAnswer {
        let all = self.of_settings.read();
        let own = all.iter().filter(|(own, _)| own.as_ref().is_none_or(|own| own == tenant));
        StatedCallsAnswer {
            of_settings: own.map(|(_, call)| call.clone()).collect(),
            saved: self.saved.read().get(tenant).cloned().unwrap_or_default(),
        }
    }

    /// Those of a tenant. A later one overrides an earlier one.
    pub(crate) fn of(&self, tenant: &Tenant) -> Arc<[StatedCall]> {
        let StatedCallsAnswer { of_settings, saved } = self.list(tenant);
        of_settings.into_iter().chain(saved).collect()
    }
}

//! Answers what takes the space.

use needle_storage::model::{Signal, Tenant};

use super::QueryEngine;
use crate::error::QueryError;
use crate::search::usage::{self, SignalUsage, Usage};

impl QueryEngine {
    /// The space that the services and the patterns of a tenant take. With `lists_all`, the answer
    /// also has the totals of the other tenants. Sizes include records that a filter hides.
    pub async fn usage(&self, tenant: &Tenant, lists_all: bool) -> Result<Usage, QueryError> {
        let (store, own) = (self.store.clone(), tenant.clone());
        self.run("usage", tenant, move |context| {
            let total = |tenant: Tenant| {
                let other = (tenant != own).then(|| store.snapshot(&tenant));
                let snapshot = other.as_ref().unwrap_or(&context.snapshot);
                let [logs, spans] = Signal::ALL.map(|signal| snapshot.stored_size(signal));
                SignalUsage { name: tenant.as_str().to_owned(), logs, spans }
            };
            let others = store.tenants().into_iter().filter(|it| lists_all && *it != own);
            let tenants = others.chain([own.clone()]).map(total).collect();
            Ok(usage::answer(&context.snapshot, tenants, &context.cancelled())?)
        })
        .await
    }
}

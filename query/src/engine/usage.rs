//! Answers what takes the space.

use needle_storage::model::{Signal, Tenant};

use super::QueryEngine;
use crate::error::QueryError;
use crate::response::{SpaceUsed, UsageAnswer};
use crate::search::usage;

impl QueryEngine {
    /// The space that the services and the patterns of a tenant take. With `lists_all`, the answer
    /// also has the totals of the other tenants. Sizes include records that a filter hides.
    pub async fn usage(&self, tenant: &Tenant, lists_all: bool) -> Result<UsageAnswer, QueryError> {
        let (store, own) = (self.store.clone(), tenant.clone());
        self.run("usage", tenant, move |context| {
            let total = |tenant: Tenant| {
                let other = (tenant != own).then(|| store.snapshot(&tenant));
                let snapshot = other.as_ref().unwrap_or(&context.snapshot);
                let mut space =
                    SpaceUsed { name: tenant.as_str().to_owned(), ..SpaceUsed::default() };
                for signal in Signal::ALL {
                    usage::add_size(&mut space, signal, snapshot.stored_size(signal));
                }
                space
            };
            let others = store.tenants().into_iter().filter(|it| lists_all && *it != own);
            let tenants = others.chain([own.clone()]).map(total).collect();
            let answer = usage::answer(&context.snapshot, tenants, &context.cancelled())?;
            Ok(UsageAnswer { tenant: own.as_str().to_owned(), ..answer })
        })
        .await
    }
}

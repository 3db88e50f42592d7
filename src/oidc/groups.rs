//! Maps the groups of a user to a scope, a tenant and a filter.

use needle_query::{Query, RecordFilter};
use needle_storage::model::Tenant;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::tokens::TokenScope;

/// `[[oidc.groups]]`.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct GroupMapping {
    name: String,
    scope: TokenScope,
    tenant: Option<String>,
    filter: Option<String>,
}

/// What a user may do.
#[derive(Clone, Debug)]
pub(crate) struct Grant {
    pub(crate) scope: TokenScope,
    pub(crate) tenant: Tenant,
    pub(crate) filter: Option<RecordFilter>,
}

impl GroupMapping {
    fn grant(&self) -> Result<Grant, String> {
        match (self.scope, &self.filter) {
            (TokenScope::Ingest, _) => {
                Err("a user cannot have the scope ingest: use read or admin")
            }
            (TokenScope::Admin, Some(_)) => {
                Err("only a reader can have a filter: use the scope read")
            }
            _ => Ok(()),
        }?;
        let tenant = self.tenant.as_deref().map(Tenant::new).transpose();
        Ok(Grant {
            scope: self.scope,
            tenant: tenant.map_err(|error| error.to_string())?.unwrap_or_default(),
            filter: self.filter.as_deref().map(Query::parse_filter).transpose()?,
        })
    }
}

/// The groups that get something, in the order of the settings.
#[derive(Debug)]
pub(crate) struct Groups(Vec<(String, Grant)>);

impl Groups {
    pub(crate) fn new(mappings: &[GroupMapping]) -> Result<Groups, String> {
        let all = mappings.iter().map(|group| {
            let grant = group.grant().map_err(|problem| format!("{:?}: {problem}", group.name))?;
            Ok((group.name.clone(), grant))
        });
        all.collect::<Result<_, _>>().map(Groups)
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        self.0.iter().any(|(own, _)| own == name)
    }

    /// The first group of a user decides the tenant. Within that tenant, all groups add up.
    pub(crate) fn grant_of(&self, groups: &[String]) -> Option<Grant> {
        let own = self.0.iter().filter(|(name, _)| groups.contains(name)).map(|(_, grant)| grant);
        let tenant = &own.clone().next()?.tenant;
        let own = own.filter(|grant| grant.tenant == *tenant);
        let filters: Option<Vec<_>> = own.clone().map(|grant| grant.filter.as_ref()).collect();
        Some(Grant {
            scope: own.map(|grant| grant.scope).max()?,
            tenant: tenant.clone(),
            filter: filters.as_deref().map(RecordFilter::any_of),
        })
    }
}

/// The groups in a claim, which is a list or a single text. Its name may itself have dots, as a
/// URL does (Core, section 5.1.2).
pub(super) fn claimed(claims: &Value, name: &str) -> Option<Vec<String>> {
    // Some providers let users enter any address.
    let verified = &claims["email_verified"];
    if name == "email" && *verified != true && verified != "true" {
        return None;
    }
    match claims.get(name).or_else(|| name.split('.').try_fold(claims, Value::get))? {
        Value::String(group) => Some(vec![group.clone()]),
        Value::Array(all) => {
            Some(all.iter().filter_map(Value::as_str).map(str::to_owned).collect())
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_groups_of_the_first_tenant_add_up() {
        let mappings = json!([
            {"name": "a", "scope": "read", "filter": "service:a"},
            {"name": "other", "scope": "admin", "tenant": "other"},
            {"name": "b", "scope": "read", "filter": "service:b"},
            {"name": "all", "scope": "read"},
        ]);
        let groups = Groups::new(&Vec::deserialize(mappings).unwrap()).unwrap();
        let granted = |names: &str| {
            let it = groups.grant_of(&Vec::from_iter(names.split(' ').map(str::to_owned)))?;
            let filter = it.filter.as_ref().map_or("*", RecordFilter::text);
            Some(format!("{} {} {filter}", it.scope, it.tenant.as_str()))
        };
        assert_eq!(granted("b other a").unwrap(), "read default (service:a) OR (service:b)");
        assert_eq!(granted("a all").unwrap(), "read default *");
        assert_eq!(granted("b other").unwrap(), "admin other *");
        assert_eq!(granted("A unknown"), None);
    }

    #[test]
    fn a_claim_is_found_by_its_name_or_its_path() {
        let claims = json!({"https://a.example/g": "x", "realm": {"roles": ["y"]}, "email": "z"});
        let found = ["https://a.example/g", "realm.roles", "email", "groups"]
            .map(|name| claimed(&claims, name).unwrap_or_default().concat());
        assert_eq!(found, ["x", "y", "", ""]);
    }
}

//! Defines what clients may do: named roles, and the sum of several.

use needle_query::{Query, RecordFilter, misreading, reader_filter_with_earlier_parts};
use needle_storage::model::Tenant;
use needle_web::{AuditEvent, Identity, Role};
use serde::{Deserialize, Serialize};

use super::TokenScope;

const NAME_BYTES_MAX: usize = 64;

/// The table `[access]`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct AccessSettings {
    /// The roles that tokens, groups and rules refer to, also written as `[[access.roles]]`. Each
    /// has a `name`, `scopes`, a `tenant` and a `filter`. Example: `[{ name = "shop", scopes =
    /// ["read"], filter = "namespace:shop" }]`.
    pub(crate) roles: Vec<RoleTable>,
}

/// `[[access.roles]]`.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct RoleTable {
    name: String,
    scopes: Vec<TokenScope>,
    tenant: Option<String>,
    filter: Option<String>,
}

/// What a role allows, or a token or a group without one.
#[derive(Clone, Debug)]
pub(crate) struct Grant {
    role: Option<String>,
    pub(crate) tenant: Tenant,
    scopes: Vec<TokenScope>,
    pub(crate) filter: Option<RecordFilter>,
}

impl Grant {
    /// Checks what has no role.
    pub(crate) fn new(
        scopes: &[TokenScope],
        tenant: Option<&str>,
        filter: Option<&str>,
    ) -> Result<Grant, String> {
        // An admin could delete records that it does not see, or alert on them.
        if filter.is_some() && scopes.iter().max() != Some(&TokenScope::Read) {
            return Err("only a reader can have a filter: use the scope read".to_owned());
        }
        let tenant = tenant.map(Tenant::new).transpose().map_err(|error| error.to_string())?;
        let filter = filter.map(parse_filter).transpose()?;
        Ok(Grant {
            role: None,
            tenant: tenant.unwrap_or_default(),
            scopes: scopes.to_vec(),
            filter,
        })
    }

    pub(crate) fn reads(&self) -> bool {
        self.scopes.iter().any(|scope| scope.allows(TokenScope::Read))
    }
}

/// Parses a filter. One that is only partly understood could show what it is meant to hide.
fn parse_filter(text: &str) -> Result<RecordFilter, String> {
    let filter = Query::parse_reader_filter(text)?;
    let query = Query::parse(filter.text()).map_err(|error| error.to_string())?;
    misreading(&query).map_or(Ok(reader_filter_with_earlier_parts(filter)), Err)
}

/// What a client may do.
#[derive(Clone, Debug)]
pub(crate) struct Rights {
    pub(crate) tenant: Tenant,
    /// Not empty.
    scopes: Vec<TokenScope>,
    pub(crate) identity: Identity,
}

impl Rights {
    /// One scope for all records of the tenant `default`.
    pub(crate) fn of_scope(scope: TokenScope, identity: Identity) -> Rights {
        Rights { tenant: Tenant::default(), scopes: vec![scope], identity }
    }

    /// The sum of those grants that are for a tenant; none if there are none.
    pub(crate) fn of(grants: &[&Grant], tenant: &Tenant, subject: String) -> Option<Rights> {
        let is_first = |at: usize, role: &Option<String>| {
            role.is_none() || grants[..at].iter().all(|earlier| earlier.role != *role)
        };
        let own = grants.iter().enumerate().filter(|(at, grant)| is_first(*at, &grant.role));
        let own = own.map(|(_, grant)| grant).filter(|grant| grant.tenant == *tenant);
        let scopes = Vec::from_iter(own.clone().flat_map(|grant| grant.scopes.clone()));
        // A role that only sends has no filter, and must not lift those of the others.
        let reading = own.filter(|grant| grant.reads());
        let filters: Option<Vec<_>> = reading.clone().map(|grant| grant.filter.as_ref()).collect();
        let unnamed = reading.clone().filter(|grant| grant.role.is_none());
        let identity = Identity {
            subject: subject.into(),
            filter: filters.filter(|all| !all.is_empty()).as_deref().map(RecordFilter::any_of),
            roles: reading.filter_map(|grant| grant.role.clone()).collect(),
            own_filters: unnamed.filter_map(|grant| grant.filter.clone()).collect(),
        };
        (!scopes.is_empty()).then(|| Rights { tenant: tenant.clone(), scopes, identity })
    }

    pub(crate) fn allows(&self, needed: TokenScope) -> bool {
        self.scopes.iter().any(|scope| scope.allows(needed))
    }

    /// Logs an action that begins or ends these rights.
    pub(crate) fn audit(&self, action: &str) {
        let Identity { subject, filter, roles, .. } = &self.identity;
        let filter = filter.iter().map(|filter| format!(", filter {}", filter.text()));
        let more = String::from_iter(filter.chain(roles.iter().map(|it| format!(", role {it}"))));
        let what = format!("scope {}{more}", self.scope());
        AuditEvent::new(action, subject, Some(&self.tenant), what).log();
    }

    /// The highest scope.
    pub(crate) fn scope(&self) -> TokenScope {
        self.scopes.iter().copied().fold(TokenScope::Ingest, TokenScope::max)
    }
}

/// The roles of the settings, in their order.
#[derive(Clone, Debug, Default)]
pub(crate) struct NamedRoles(Vec<Grant>);

impl NamedRoles {
    pub(crate) fn new(tables: &[RoleTable]) -> Result<NamedRoles, String> {
        let mut roles = NamedRoles::default();
        for table in tables {
            let grant = roles.checked(table).map_err(|it| format!("{:?}: {it}", table.name))?;
            roles.0.push(grant);
        }
        Ok(roles)
    }

    fn checked(&self, table: &RoleTable) -> Result<Grant, String> {
        let RoleTable { name, scopes, tenant, filter } = table;
        let is_plain = |byte: u8| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'_');
        if !(1..=NAME_BYTES_MAX).contains(&name.len()) || !name.bytes().all(is_plain) {
            return Err(format!("a name has 1 to {NAME_BYTES_MAX} of a-z, 0-9, - and _"));
        }
        if self.get(name).is_ok() {
            return Err("two roles have this name: rename one".to_owned());
        }
        if scopes.is_empty() {
            return Err("it has no scopes: give it ingest, read or admin".to_owned());
        }
        let grant = Grant::new(scopes, tenant.as_deref(), filter.as_deref())?;
        Ok(Grant { role: Some(name.clone()), ..grant })
    }

    pub(crate) fn get(&self, name: &str) -> Result<&Grant, String> {
        self.0.iter().find(|grant| grant.role.as_deref() == Some(name)).ok_or_else(|| {
            format!("the settings have no role {name:?}: add it as [[access.roles]]")
        })
    }

    /// The roles that read.
    pub(crate) fn of_readers(&self) -> Vec<Role> {
        let role = |grant: &Grant| {
            let Grant { role, tenant, filter, .. } = grant.clone();
            Some(Role { name: role?, tenant, filter })
        };
        self.0.iter().filter(|grant| grant.reads()).filter_map(role).collect()
    }
}

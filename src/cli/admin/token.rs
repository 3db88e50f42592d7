//! `needle token`: creates, lists and revokes the access tokens of a data folder or a cluster.

use clap::{Args, Subcommand};
use jiff::Timestamp;
use needle_query::Query;
use needle_storage::model::Tenant;
use needle_storage::{ClusterAccess, UnjournalledChange, cluster_metadata, folder_holder};
use serde_json::json;

use super::check::FolderArguments;
use crate::duration::parse_duration;
use crate::exit::{ConfigError, ExitStatus};
use crate::settings::Settings;
use crate::terminal::{Color, Output, note, visible};
use crate::tokens::{
    Grant, ParsedToken, Rights, TokenFile, TokenFileError, TokenRecord, TokenScope, TokenText,
    id_in,
};

/// Create, list and revoke access tokens
#[derive(Debug, Args)]
#[command(
    after_long_help = "The data folder stores hashes of the tokens. A running server applies \
        changes within
a second. After the first token is created, every request to the server needs one, also on
loopback, because other users and web pages in their browsers can reach it too.

Examples:
  export NEEDLE_TOKEN=$(needle token create --scope read)
  needle token create --scope read --name shop-team --filter namespace:shop

Exit codes: 0 done, 1 no such token, 2 error, 78 invalid settings."
)]
pub(crate) struct TokenCommand {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    Create(CreateCommand),
    List(ListCommand),
    Revoke(RevokeCommand),
    Reset(ResetCommand),
}

/// Create a token; it is printed only once
#[derive(Debug, Args)]
struct CreateCommand {
    /// Scope: ingest sends records, read queries them, admin does both and deletes.
    #[arg(long, value_enum, required_unless_present = "roles")]
    scope: Option<TokenScope>,
    /// Role from the settings file, in place of scope, tenant and filter; can be repeated.
    #[arg(long = "role", value_name = "NAME", conflicts_with_all = ["scope", "tenant", "filter"])]
    roles: Vec<String>,
    /// Tenant of the token.
    #[arg(long, default_value = "default", value_name = "NAME", value_parser = tenant)]
    tenant: Tenant,
    /// Name of the token, for `needle token list`.
    #[arg(long, value_name = "TEXT")]
    name: Option<String>,
    /// Query for the only records that this reader sees, e.g. namespace:shop [default: all].
    #[arg(long, value_name = "QUERY", allow_hyphen_values = true)]
    filter: Option<String>,
    /// Lifetime of the token, for example 90d [default: never expires].
    #[arg(long, value_name = "DURATION", value_parser = lifetime)]
    expires: Option<std::time::Duration>,
    #[command(flatten)]
    folder: FolderArguments,
    /// Print one JSON object.
    #[arg(long)]
    json: bool,
}

/// List the tokens, without their secrets
#[derive(Debug, Args)]
struct ListCommand {
    #[command(flatten)]
    folder: FolderArguments,
    /// Print one JSON object a line.
    #[arg(long)]
    json: bool,
}

/// Revoke a token (takes effect within a second)
#[derive(Debug, Args)]
struct RevokeCommand {
    /// Id of the token, or the whole token.
    token: String,
    #[command(flatten)]
    folder: FolderArguments,
}

/// Delete all tokens at once; after a restart the server accepts requests without one
#[derive(Debug, Args)]
struct ResetCommand {
    /// Confirm that everybody who reaches the server may read, send and delete records.
    #[arg(long, required = true)]
    yes: bool,
    #[command(flatten)]
    folder: FolderArguments,
}

fn tenant(text: &str) -> Result<Tenant, String> {
    Tenant::new(text).map_err(|error| error.to_string())
}

fn lifetime(text: &str) -> Result<std::time::Duration, String> {
    let lifetime = parse_duration(text)?;
    if lifetime.is_zero() {
        Err("the lifetime must be longer than zero, for example 90d".to_owned())
    } else {
        Ok(lifetime)
    }
}

/// Runs the command.
pub(crate) fn run(command: &TokenCommand) -> anyhow::Result<ExitStatus> {
    match &command.action {
        Action::Create(command) => create(command),
        Action::List(command) => list(command),
        Action::Revoke(command) => revoke(command),
        Action::Reset(command) => reset(command),
    }
}

fn token_file(settings: &Settings) -> Result<TokenFile, ConfigError> {
    match settings.node() {
        Some(node) => cluster_metadata(node).map(TokenFile::new).map_err(ConfigError),
        None => Ok(TokenFile::of(&settings.storage.data)),
    }
}

/// The object store of a cluster, or why it cannot be used. None on one machine.
fn cluster_access(settings: &Settings) -> Option<Result<ClusterAccess, String>> {
    settings.node().map(ClusterAccess::open)
}

/// Adds a change to the journal of a cluster. Fails if a repair will undo it.
fn journal(access: Option<Result<ClusterAccess, String>>) -> anyhow::Result<()> {
    let recorded =
        access.map(|access| access.map_err(UnjournalledChange::Delayed)?.record_tokens());
    match recorded {
        None | Some(Ok(())) => {}
        Some(Err(UnjournalledChange::Delayed(reason))) => {
            note(&format!("{reason}; only the catalog has the change until a node journals it"));
        }
        Some(Err(UnjournalledChange::Doomed(reason))) => {
            anyhow::bail!("{reason}; a repair may undo this change: repeat it afterwards");
        }
    }
    Ok(())
}

fn create(command: &CreateCommand) -> anyhow::Result<ExitStatus> {
    let settings = command.folder.settings_for_new_folder()?;
    let file = token_file(&settings)?;
    let rights = rights(command, &settings)?;
    let (token, id) = TokenText::generate(rights.scope()).map_err(anyhow::Error::msg)?;
    let presented = ParsedToken::read(token.reveal())
        .ok_or_else(|| anyhow::anyhow!("cannot read the new token"))?;
    let now = Timestamp::now();
    let mut entry =
        TokenRecord::new(id.clone(), rights.scope(), &rights.tenant, &presented.hash, now);
    entry.name.clone_from(&command.name);
    entry.expires = command.expires.map(|expires| now.checked_add(expires)).transpose()?;
    entry.filter.clone_from(&command.filter);
    entry.roles.clone_from(&command.roles);
    let access = cluster_access(&settings);
    // Otherwise a failure of the catalog could open the cluster again.
    if let Some(Err(reason)) = &access
        && file.read().map_err(refusal)?.is_none()
    {
        let problem = format!("cannot record that the cluster requires tokens: {reason}");
        return Err(ConfigError(problem).into());
    }
    let is_first = file.change(|tokens| {
        let is_first = tokens.is_empty();
        tokens.push(entry.clone());
        is_first
    });
    let is_first = is_first.map_err(refusal)?;
    audit(&file, "token.create", Some(&entry));
    if let Err(doomed) = journal(access) {
        note(&format!("warning: {doomed}"));
    }
    let mut output = Output::stdout(Color::Never);
    if command.json {
        let mut shown = described(&entry, now);
        shown["token"] = json!(token.reveal());
        output.line(&shown.to_string())?;
    } else {
        output.line(token.reveal())?;
    }
    output.flush()?;
    if let Some(filter) = &rights.identity.filter {
        Query::warnings_on_filter(filter.text())
            .iter()
            .for_each(|it| note(&format!("warning: {it}")));
    }
    note(&format!("save it now, it is not shown again; `needle token revoke {id}` revokes it"));
    let data = &settings.storage.data;
    if settings.node().is_none() && folder_holder(data).is_none() {
        note(&format!(
            "no server has {} open: the token applies when one starts on that folder",
            data.display()
        ));
    } else if is_first {
        note(&format!(
            "this is the first token of {}: from now on every request to its server needs a token",
            file.place()
        ));
    }
    Ok(ExitStatus::Found)
}

/// What the new token may do.
fn rights(command: &CreateCommand, settings: &Settings) -> anyhow::Result<Rights> {
    let roles = settings.named_roles()?;
    let unknown = |problem| ConfigError(format!("{problem}, and name the file with --config"));
    let named = command.roles.iter().map(|name| roles.get(name).cloned().map_err(unknown));
    let mut grants = named.collect::<Result<Vec<_>, _>>()?;
    if let Some(scope) = command.scope {
        let own = Grant::new(&[scope], Some(command.tenant.as_str()), command.filter.as_deref());
        grants.push(own.map_err(|problem| anyhow::anyhow!("--filter: {problem}"))?);
    }
    let tenant = &grants[0].tenant;
    let rights = Rights::of(&Vec::from_iter(&grants), tenant, String::new());
    rights.filter(|_| grants.iter().all(|grant| grant.tenant == *tenant)).ok_or_else(|| {
        anyhow::anyhow!("these roles belong to several tenants: create a token for each tenant")
    })
}

fn list(command: &ListCommand) -> anyhow::Result<ExitStatus> {
    let settings = command.folder.settings()?;
    let tokens = match token_file(&settings)?.read().map_err(refusal)? {
        Some(tokens) => tokens,
        // A node uses the file of its own folder until the cluster has one.
        None => TokenFile::of(&settings.storage.data).read().map_err(refusal)?.unwrap_or_default(),
    };
    let now = Timestamp::now();
    let mut output = Output::stdout(Color::Never);
    if command.json {
        for entry in &tokens {
            output.line(&described(entry, now).to_string())?;
        }
    } else if !tokens.is_empty() {
        output.line(&format!(
            "{:<8}  {:<6}  {:<8}  {:<20}  {:<20}  {:<16}  NAME",
            "ID", "SCOPE", "STATE", "CREATED", "EXPIRES", "TENANT"
        ))?;
        for entry in &tokens {
            let expires = entry.expires.map_or_else(|| "never".to_owned(), second);
            let name = visible(entry.name.as_deref().unwrap_or_default());
            let (created, scope) = (second(entry.created), entry.scope.name());
            let line = format!(
                "{:<8}  {scope:<6}  {:<8}  {created:<20}  {expires:<20}  {:<16}  {name}",
                entry.id,
                state(entry, now),
                entry.tenant
            );
            let filter = entry.filter.as_deref().map(|it| format!("  (filter: {})", visible(it)));
            let roles = entry.roles.iter().map(|role| format!("  (role: {})", visible(role)));
            output.line((line + &String::from_iter(filter.into_iter().chain(roles))).trim_end())?;
        }
    }
    output.flush()?;
    Ok(if tokens.is_empty() { ExitStatus::Nothing } else { ExitStatus::Found })
}

fn revoke(command: &RevokeCommand) -> anyhow::Result<ExitStatus> {
    let settings = command.folder.settings_for_new_folder()?;
    let file = token_file(&settings)?;
    let id = id_in(command.token.trim()).ok_or_else(|| {
        ConfigError("not a token or a token id: `needle token list` shows the ids".to_owned())
    })?;
    let revoked = file.change(|tokens| {
        let entry = tokens.iter_mut().find(|entry| entry.id == id)?;
        let before = entry.clone();
        // A revoked token needs neither, and its role may be removed next.
        (entry.revoked, entry.filter, entry.roles) = (Some(Timestamp::now()), None, Vec::new());
        Some(before)
    });
    match revoked.map_err(refusal)? {
        Some(before) if before.revoked.is_none() => {
            audit(&file, "token.revoke", Some(&before));
            note(&format!("{id} is revoked (takes effect within a second)"));
        }
        Some(_) => note(&format!("{id} was revoked before")),
        None => {
            note(&format!("there is no token {id} in {}", file.place()));
            return Ok(ExitStatus::Nothing);
        }
    }
    journal(cluster_access(&settings))?;
    Ok(ExitStatus::Found)
}

fn reset(command: &ResetCommand) -> anyhow::Result<ExitStatus> {
    let settings = command.folder.settings_for_new_folder()?;
    let file = token_file(&settings)?;
    let access = cluster_access(&settings).transpose().map_err(ConfigError)?;
    // The tokens first: the journal has those of the catalog.
    file.remove().map_err(refusal)?;
    audit(&file, "token.reset", None);
    let allowed = access.as_ref().map_or(Ok(()), ClusterAccess::allow_anonymous);
    allowed.map_err(|error| ConfigError(error.to_string()))?;
    let servers = if access.is_some() { "all nodes" } else { "the server" };
    let next = if settings.requires_credentials() {
        "the token folder or sign-in still applies".to_owned()
    } else {
        format!("restart {servers} to accept requests without a token")
    };
    note(&format!(
        "the tokens of {} are deleted (takes effect within a second): {next}",
        file.place()
    ));
    Ok(ExitStatus::Found)
}

fn audit(file: &TokenFile, action: &str, token: Option<&TokenRecord>) {
    if let Err(error) = file.note_change(action, token) {
        note(&format!("the change is made, but the audit log will lack it: {error}"));
    }
}

/// A token file that cannot be read or written is a configuration error.
fn refusal(error: TokenFileError) -> anyhow::Error {
    ConfigError(error.to_string()).into()
}

fn state(entry: &TokenRecord, now: Timestamp) -> &'static str {
    match (entry.revoked, entry.is_valid(now)) {
        (Some(_), _) => "revoked",
        (None, false) => "expired",
        (None, true) => "good",
    }
}

fn described(entry: &TokenRecord, now: Timestamp) -> serde_json::Value {
    json!({
        "id": entry.id,
        "scope": entry.scope.name(),
        "tenant": entry.tenant,
        "name": entry.name,
        "filter": entry.filter,
        "roles": entry.roles,
        "state": state(entry, now),
        "created": entry.created.to_string(),
        "expires": entry.expires.map(|time| time.to_string()),
        "revoked": entry.revoked.map(|time| time.to_string()),
    })
}

/// Without fractions.
fn second(time: Timestamp) -> String {
    time.strftime("%Y-%m-%dT%H:%M:%SZ").to_string()
}

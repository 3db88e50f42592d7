//! Creates the tables of the catalog in PostgreSQL, and migrates those of an older version.
//!
//! Every transaction that changes what queries see raises `head.version`. That row is locked until
//! the commit, so versions are in the order of commits and have no gaps: "everything up to version
//! v" means the same on every node.
//!
//! To change the tables, add a file to [`MIGRATIONS`]. A released file never changes. Nodes of the
//! previous release may be running, so a migration keeps their statements working, or makes them
//! fail with a message that names the upgrade.

use tokio_postgres::error::SqlState;

use super::database::{CallError, Connection, Database};

/// `head.format` is the number of these that were applied.
const MIGRATIONS: &[&str] = &[
    include_str!("migrations/0001_tables.sql"),
    include_str!("migrations/0002_history.sql"),
    include_str!("migrations/0003_documents.sql"),
    include_str!("migrations/0004_batches.sql"),
    include_str!("migrations/0005_claims.sql"),
];
/// The format of the tables.
pub(crate) const FORMAT: i32 = MIGRATIONS.len() as i32;

/// Nodes of earlier releases than this one must not run beside this program.
const LAST_RELEASE: &str = "0.3.0";

/// Any number, the same in every version: of two nodes that start at once, one migrates.
const LOCK: &str = "select pg_advisory_xact_lock(7116117110101)";
/// A migration locks tables that running nodes use, and may lose against one of them.
const TRIES_MAX: u32 = 5;

/// Applies the missing migrations, in one transaction. Fails if a newer version of needle has
/// changed the tables, or if nodes of an old one are running.
pub(crate) fn migrate(database: &Database) -> Result<(), CallError> {
    let mut tries = 1;
    loop {
        match database.without_tables(apply_missing) {
            Err(error) if tries < TRIES_MAX && error.is(&SqlState::T_R_DEADLOCK_DETECTED) => {}
            migrated => return migrated,
        }
        tries += 1;
    }
}

async fn apply_missing(connection: &mut Connection) -> Result<(), CallError> {
    connection.run(LOCK).await?;
    let existing = "select exists (select from pg_namespace where nspname = 'needle'),
        exists (select from pg_tables where schemaname = 'needle' and tablename = 'head')";
    let existing = connection.one(existing, &[]).await?;
    // `if not exists` would need the right to create schemas, also if an administrator made it.
    if !existing.get::<_, bool>(0) {
        connection.run("create schema needle").await?;
    }
    let found: i32 = match existing.get(1) {
        true => connection.one("select format from needle.head", &[]).await?.get(0),
        false => 0,
    };
    let Some(missing) = MIGRATIONS.get(found as usize..) else {
        return Err(CallError::Refused(format!(
            "its tables have format {found}, this version of needle knows up to {FORMAT}: install \
             the newer version"
        )));
    };
    if found > 0 {
        refuse_old_nodes(connection).await?;
    }
    if missing.is_empty() {
        return Ok(());
    }
    // Without this, a role that may not use the schema reads "no schema has been selected".
    let may_create = "select has_schema_privilege('needle', 'usage')
        and has_schema_privilege('needle', 'create')";
    if !connection.one(may_create, &[]).await?.get::<_, bool>(0) {
        return Err(CallError::Refused(
            "this role may not create tables in the schema needle: make it the owner of the schema"
                .to_owned(),
        ));
    }
    for migration in missing {
        connection.run(migration).await?;
    }
    if found > 0 {
        tracing::info!("migrating the catalog from format {found} to format {FORMAT}");
    }
    connection.query("update head set format = $1", &[&FORMAT]).await.map(drop)
}

async fn refuse_old_nodes(connection: &mut Connection) -> Result<(), CallError> {
    // The name of a program begins with its version.
    let running = r"select string_agg(name || ' (' || version || ')', ', ' order by name)
        from needle.nodes, substring(program from '^\d+\.\d+\.\d+') as version
        where closed is null and alive_until > now()
            and string_to_array(version, '.')::int[] < string_to_array($1, '.')::int[]";
    let row = connection.one(running, &[&LAST_RELEASE]).await?;
    let Some(nodes) = row.get::<_, Option<&str>>(0) else { return Ok(()) };
    Err(CallError::Refused(format!(
        "nodes of a release before {LAST_RELEASE} are running: stop {nodes}, then start this version"
    )))
}

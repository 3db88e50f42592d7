//! Reads and writes the rows of the table `shards`.

use tokio_postgres::Row;

use super::database::{CallError, Connection, Statement};
use super::row::{tenant, unsigned};
use crate::model::{RecordId, Signal, UnixNanos};
use crate::shard::{FlushIdSet, FooterRegion, ShardMeta};

/// The rows that one statement reads or writes, so that it ends soon and needs little memory.
pub(crate) const PAGE_ROWS: usize = 10_000;
/// A statement is a fixed text, and `FETCH` takes no parameter.
const FETCH_PAGE: &str = "fetch 10000 from pages";

macro_rules! select_shards {
    ($before:literal, $condition:literal) => {
        concat!(
            $before,
            "select path, id, tenant, signal, time_min, time_max, record_min, record_max, rows,
                bytes, format, footer_offset, footer_crc32, flush_ids
            from shards where removed is null",
            $condition
        )
    };
}

/// The shards that were added after a version and are still there, by latest time.
pub(crate) async fn added_after(
    connection: &mut Connection,
    version: i64,
) -> Result<Vec<ShardMeta>, CallError> {
    let mut shards = Vec::new();
    if version > 0 {
        let rows = connection.query(select_shards!("", " and added > $1"), &[&version]).await?;
        shards = rows.iter().map(shard).collect::<Result<_, _>>()?;
    } else {
        connection.run(select_shards!("declare pages no scroll cursor for ", "")).await?;
        while let rows @ [_, ..] = &connection.page(FETCH_PAGE).await?[..] {
            rows.iter().try_for_each(|row| shard(row).map(|shard| shards.push(shard)))?;
        }
    }
    shards.sort_by_key(|shard| shard.time_max);
    Ok(shards)
}

/// Lists shards at the version that this transaction has given to `head`.
pub(crate) fn insert(shards: &[ShardMeta]) -> Statement {
    let inserting = "insert into shards
        select *, (select version from head)
        from unnest($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14)";
    let texts = |of: fn(&ShardMeta) -> String| Vec::from_iter(shards.iter().map(of));
    let numbers = |of: fn(&ShardMeta) -> i64| Vec::from_iter(shards.iter().map(of));
    Statement::new(inserting)
        .with(texts(|shard| shard.path.clone()))
        .with(texts(|shard| shard.id.clone()))
        .with(texts(|shard| shard.tenant.as_str().to_owned()))
        .with(texts(|shard| shard.signal.as_str().to_owned()))
        .with(numbers(|shard| shard.time_min.saturating_i64()))
        .with(numbers(|shard| shard.time_max.saturating_i64()))
        .with(numbers(|shard| shard.record_min.0 as i64))
        .with(numbers(|shard| shard.record_max.0 as i64))
        .with(numbers(|shard| shard.rows as i64))
        .with(numbers(|shard| shard.bytes as i64))
        .with(numbers(|shard| shard.format.into()))
        .with(numbers(|shard| shard.footer.offset as i64))
        .with(numbers(|shard| shard.footer.crc32.into()))
        .with(texts(|shard| shard.flush_ids.to_string()))
}

/// A shard from the columns of [`added_after`].
fn shard(row: &Row) -> Result<ShardMeta, CallError> {
    let signal: &str = row.get(3);
    let damaged = |what: String| CallError::Refused(format!("a shard has {what}"));
    // A column saturates in the year 2262; later times sort after everything else.
    let time_max = match row.get(5) {
        i64::MAX => UnixNanos::MAX,
        nanos => UnixNanos::from_column(nanos),
    };
    Ok(ShardMeta {
        path: row.get(0),
        offset: 0,
        id: row.get(1),
        tenant: tenant(row, 2)?,
        signal: Signal::named(signal)
            .ok_or_else(|| damaged(format!("the unknown signal {signal:?}")))?,
        time_min: UnixNanos::from_column(row.get(4)),
        time_max,
        record_min: RecordId(unsigned(row, 6)),
        record_max: RecordId(unsigned(row, 7)),
        rows: unsigned(row, 8),
        bytes: unsigned(row, 9),
        format: row.get::<_, i32>(10) as u32,
        footer: FooterRegion { offset: unsigned(row, 11), crc32: unsigned(row, 12) as u32 },
        flush_ids: row
            .get::<_, &str>(13)
            .parse::<FlushIdSet>()
            .map_err(|error| damaged(error.to_string()))?,
    })
}

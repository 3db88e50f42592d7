-- Sessions, claims, shards and runs: a number names one thing, ever.
create sequence numbers;
create sequence flush_ids as integer;
create table head (
    one integer primary key check (one = 1), format integer not null, lineage text not null,
    version bigint not null, next_record bigint not null,
    -- Memory that the records of unflushed log objects take on a node.
    unflushed_bytes bigint not null,
    -- Index nodes flush log objects up to this version without waiting for more.
    flush_to bigint not null,
    -- Rows that were removed at this version or before are deleted.
    forgotten bigint not null,
    -- The version at which the tombstones last changed.
    tombstones bigint not null,
    retention text,
    -- The versions at which a caller last asked to merge all shards, and up to which that is done.
    merge_wanted bigint not null default 0, merge_done bigint not null default 0,
    -- Whether transactions were lost. No session is opened until a repair.
    lost boolean not null default false
);
insert into head values (1, 1, gen_random_uuid()::text, 0, 1, 0, 0, 0, 0, null);
create table nodes (
    session bigint primary key, name text not null, roles text not null, program text not null,
    started timestamptz not null default now(), renewed timestamptz not null default now(),
    alive_until timestamptz not null,
    closed timestamptz, peer text, reads_from bigint not null,
    cache_hits bigint not null default 0, cache_misses bigint not null default 0
);
create table leases (name text primary key, session bigint not null, until timestamptz not null);
create table seen (digest bytea primary key, arrived timestamptz not null default now());
create index on seen (arrived);
create table log_objects (
    version bigint primary key, session bigint not null, number bigint not null,
    record_first bigint not null, records bigint not null, bytes bigint not null,
    memory bigint not null, repeated bigint[] not null, created timestamptz not null default now(),
    claim bigint, claimed_until timestamptz, flushed bigint, unique (session, number)
);
create index on log_objects (version) where flushed is null;
create index on log_objects (claim) where flushed is null;
create index on log_objects (flushed) where flushed is not null;
create table claims (claim bigint primary key, session bigint not null, log_objects bigint not null);
-- Objects that are being written, and are not in the catalog yet. Session 0: given up.
create table drafts (path text primary key, session bigint not null);
create table shards (
    path text primary key, id text not null, tenant text not null, signal text not null,
    time_min bigint not null, time_max bigint not null,
    record_min bigint not null, record_max bigint not null, rows bigint not null,
    bytes bigint not null, format integer not null, footer_offset bigint not null,
    footer_crc32 bigint not null, flush_ids text not null, added bigint not null, removed bigint
);
create index on shards (added);
create index on shards (removed) where removed is not null;
create table id_runs (
    run bigint primary key, bytes bigint not null, pieces integer not null,
    piece_bytes bigint not null, added bigint not null, removed bigint
);
-- Small files that all nodes share: tokens and saved searches.
create table files (name text primary key, content bytea);
-- Bytes, because a key may contain NUL.
create table column_types (
    tenant text, lowercase_key bytea, definition bytea not null, primary key (tenant, lowercase_key)
);
create table tombstones (
    number bigserial primary key, tenant text not null, term bytea not null,
    before_record bigint not null, deleted_at bigint not null
);

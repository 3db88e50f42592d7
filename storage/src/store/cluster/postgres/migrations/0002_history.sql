-- Each version gets a random stamp, so that a version which a failover lost differs from the one
-- that took its number. Rows below `history_from` may be deleted.
create table history (
    version bigint primary key, stamp bigint not null default (random() * 2 ^ 52)::bigint,
    created timestamptz not null default now()
);
alter table head add history_from bigint not null default 0;
update head set history_from = version;
-- Why the last merge that a caller asked for is not complete.
alter table head add merge_failure text;
-- Why the last flush of an index node failed.
alter table nodes add flush_failure text;
-- The record ids that repairs skipped: the first of each range, and the first after it.
alter table head add skipped_records bigint[] not null default '{}';
insert into history (version) select version from head;
-- Triggers, so that nodes of format 1 keep these tables current until they are upgraded.
create function note_version() returns trigger language plpgsql as $$
begin
    insert into needle.history (version) values (new.version)
    on conflict (version) do update set stamp = default;
    return null;
end $$;
create trigger note_version after update on head
    for each row when (new.version <> old.version) execute function note_version();

-- Each log object of a session up to the number `settled` was listed, or its senders got an error.
-- An object with a higher number may have been acknowledged by a transaction that is lost.
create table log_writers (
    session bigint primary key, settled bigint not null,
    updated timestamptz not null default now()
);
-- Format 1 forgets the objects that it listed, and counts all others of a closed session as refused.
insert into log_writers (session, settled)
select session, case when not lost and (closed is not null or alive_until < now())
    then 9223372036854775807
    else (select coalesce(max(number), 0) from log_objects where session = nodes.session) end
from nodes, head where roles like '%ingest%';
update nodes set closed = now() where closed is null and alive_until < now();
create function note_log_object() returns trigger language plpgsql as $$
begin
    insert into needle.log_writers as writer values (new.session, new.number)
    on conflict (session) do update set settled = new.number, updated = now()
    where writer.settled < new.number;
    return null;
end $$;
create trigger note_log_object after insert on log_objects
    for each row execute function note_log_object();

-- A node of format 1 deletes objects without the journal. It may still flush.
delete from leases;
create function refuse_format_1() returns trigger language plpgsql as $$
begin
    raise exception 'the cluster was upgraded, and this version of needle may no longer merge or '
        'delete shards: install the newer version on this node';
end $$;
create trigger refuse_format_1 before insert on leases
    for each row when (new.name = 'maintenance') execute function refuse_format_1();

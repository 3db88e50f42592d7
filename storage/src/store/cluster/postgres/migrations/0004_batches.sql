-- The tenants, signals and times in a log object, as JSON. With them a query node knows which
-- objects a query needs without reading them. Every query node reads the objects that have none.
alter table log_objects add batches text;
-- Counts the changes of `files`, so that the poll of `head` also shows new tokens and sign-outs.
alter table head add files bigint not null default 0;
create function note_file() returns trigger language plpgsql as $$
begin
    update needle.head set files = files + 1;
    return null;
end $$;
-- At the commit, so that `head` is locked last and only for a moment.
create constraint trigger note_file after insert or update or delete on files
    deferrable initially deferred for each row execute function note_file();

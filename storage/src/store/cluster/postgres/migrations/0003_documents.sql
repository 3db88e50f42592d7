-- `files` holds the documents of the metadata store, each under its path. The table and its key
-- stay, because nodes of format 1 read and write tokens and saved searches in it.
alter table files add kind text not null generated always as (
    case when name like 'metadata/%' then split_part(name, '/', 2) else split_part(name, '.', 1) end
) stored;
create index on files (kind);

SET statement_timeout = 0;
SET lock_timeout = 0;
SET idle_in_transaction_session_timeout = 0;
SET client_encoding = 'UTF8';
SET standard_conforming_strings = on;
SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;
SET xmloption = content;
SET client_min_messages = warning;
SET row_security = off;
CREATE SCHEMA needle;
CREATE FUNCTION needle.note_file() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
begin
    update needle.head set files = files + 1;
    return null;
end $$;
CREATE FUNCTION needle.note_log_object() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
begin
    insert into needle.log_writers as writer values (new.session, new.number)
    on conflict (session) do update set settled = new.number, updated = now()
    where writer.settled < new.number;
    return null;
end $$;
CREATE FUNCTION needle.note_version() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
begin
    insert into needle.history (version) values (new.version)
    on conflict (version) do update set stamp = default;
    return null;
end $$;
CREATE FUNCTION needle.refuse_format_1() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
begin
    raise exception 'the cluster was upgraded, and this version of needle may no longer merge or '
        'delete shards: install the newer version on this node';
end $$;
SET default_tablespace = '';
SET default_table_access_method = heap;
CREATE TABLE needle.claims (
    claim bigint NOT NULL,
    session bigint NOT NULL,
    log_objects bigint NOT NULL
);
CREATE TABLE needle.column_types (
    tenant text NOT NULL,
    lowercase_key bytea NOT NULL,
    definition bytea NOT NULL
);
CREATE TABLE needle.drafts (
    path text NOT NULL,
    session bigint NOT NULL
);
CREATE TABLE needle.files (
    name text NOT NULL,
    content bytea,
    kind text GENERATED ALWAYS AS (
CASE
    WHEN (name ~~ 'metadata/%'::text) THEN split_part(name, '/'::text, 2)
    ELSE split_part(name, '.'::text, 1)
END) STORED NOT NULL
);
CREATE SEQUENCE needle.flush_ids
    AS integer
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;
CREATE TABLE needle.head (
    one integer NOT NULL,
    format integer NOT NULL,
    lineage text NOT NULL,
    version bigint NOT NULL,
    next_record bigint NOT NULL,
    unflushed_bytes bigint NOT NULL,
    flush_to bigint NOT NULL,
    forgotten bigint NOT NULL,
    tombstones bigint NOT NULL,
    retention text,
    merge_wanted bigint DEFAULT 0 NOT NULL,
    merge_done bigint DEFAULT 0 NOT NULL,
    lost boolean DEFAULT false NOT NULL,
    history_from bigint DEFAULT 0 NOT NULL,
    merge_failure text,
    skipped_records bigint[] DEFAULT '{}'::bigint[] NOT NULL,
    files bigint DEFAULT 0 NOT NULL,
    CONSTRAINT head_one_check CHECK ((one = 1))
);
CREATE TABLE needle.history (
    version bigint NOT NULL,
    stamp bigint DEFAULT ((random() * ((2)::double precision ^ (52)::double precision)))::bigint NOT NULL,
    created timestamp with time zone DEFAULT now() NOT NULL
);
CREATE TABLE needle.id_runs (
    run bigint NOT NULL,
    bytes bigint NOT NULL,
    pieces integer NOT NULL,
    piece_bytes bigint NOT NULL,
    added bigint NOT NULL,
    removed bigint
);
CREATE TABLE needle.leases (
    name text NOT NULL,
    session bigint NOT NULL,
    until timestamp with time zone NOT NULL
);
CREATE TABLE needle.log_objects (
    version bigint NOT NULL,
    session bigint NOT NULL,
    number bigint NOT NULL,
    record_first bigint NOT NULL,
    records bigint NOT NULL,
    bytes bigint NOT NULL,
    memory bigint NOT NULL,
    repeated bigint[] NOT NULL,
    created timestamp with time zone DEFAULT now() NOT NULL,
    claim bigint,
    claimed_until timestamp with time zone,
    flushed bigint,
    batches text
);
CREATE TABLE needle.log_writers (
    session bigint NOT NULL,
    settled bigint NOT NULL,
    updated timestamp with time zone DEFAULT now() NOT NULL
);
CREATE TABLE needle.nodes (
    session bigint NOT NULL,
    name text NOT NULL,
    roles text NOT NULL,
    program text NOT NULL,
    started timestamp with time zone DEFAULT now() NOT NULL,
    renewed timestamp with time zone DEFAULT now() NOT NULL,
    alive_until timestamp with time zone NOT NULL,
    closed timestamp with time zone,
    peer text,
    reads_from bigint NOT NULL,
    cache_hits bigint DEFAULT 0 NOT NULL,
    cache_misses bigint DEFAULT 0 NOT NULL,
    flush_failure text
);
CREATE SEQUENCE needle.numbers
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;
CREATE TABLE needle.seen (
    digest bytea NOT NULL,
    arrived timestamp with time zone DEFAULT now() NOT NULL
);
CREATE TABLE needle.shards (
    path text NOT NULL,
    id text NOT NULL,
    tenant text NOT NULL,
    signal text NOT NULL,
    time_min bigint NOT NULL,
    time_max bigint NOT NULL,
    record_min bigint NOT NULL,
    record_max bigint NOT NULL,
    rows bigint NOT NULL,
    bytes bigint NOT NULL,
    format integer NOT NULL,
    footer_offset bigint NOT NULL,
    footer_crc32 bigint NOT NULL,
    flush_ids text NOT NULL,
    added bigint NOT NULL,
    removed bigint
);
CREATE TABLE needle.tombstones (
    number bigint NOT NULL,
    tenant text NOT NULL,
    term bytea NOT NULL,
    before_record bigint NOT NULL,
    deleted_at bigint NOT NULL
);
CREATE SEQUENCE needle.tombstones_number_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;
ALTER SEQUENCE needle.tombstones_number_seq OWNED BY needle.tombstones.number;
ALTER TABLE ONLY needle.tombstones ALTER COLUMN number SET DEFAULT nextval('needle.tombstones_number_seq'::regclass);
INSERT INTO needle.column_types VALUES ('default', '\x6e756d626572', '\x696e756d626572');
INSERT INTO needle.column_types VALUES ('default', '\x687474702e726573706f6e73652e7374617475735f636f6465', '\x69687474702e726573706f6e73652e7374617475735f636f6465');
INSERT INTO needle.files VALUES ('tokens.toml', '\x23205772697474656e20627920606e6565646c6520746f6b656e603b20686f6c6473206e6f20736563726574732c206f6e6c79207468656972206861736865732e0a76657273696f6e203d20310a0a5b5b746f6b656e735d5d0a6964203d20226d366b6f6d376875220a73636f7065203d202261646d696e220a74656e616e74203d202264656661756c74220a7365637265745f626c616b6533203d202230646539373231366435343532333861353537383262666239616138393933356635376261623735383632313839316663363535653739323930393637613261220a63726561746564203d2022323032362d31322d32365431393a34303a32372e3839393330303634335a220a0a5b5b746f6b656e735d5d0a6964203d202235796f6a366f756e220a73636f7065203d202261646d696e220a74656e616e74203d20226f74686572220a7365637265745f626c616b6533203d202238656661663963363265636138646634393066306563393337663138356563303066336439343761663161396136646665663533663735383632333632376261220a63726561746564203d2022323032362d31322d32365431393a34303a32372e393530373638365a220a0a5b5b746f6b656e735d5d0a6964203d202268736e6564353673220a73636f7065203d202272656164220a74656e616e74203d202264656661756c74220a7365637265745f626c616b6533203d202238363834376364636563326435663738313530336662656137633239363939346563626234383864393635663662303063643531333937653665666264313662220a63726561746564203d2022323032362d31322d32365431393a34303a32382e3030353631383839315a220a0a5b5b746f6b656e735d5d0a6964203d20227033686e69746679220a73636f7065203d202261646d696e220a74656e616e74203d202264656661756c74220a7365637265745f626c616b6533203d202235326666366564383231306364373030643834336561313566383834333630646663366333623562353037363562393265393365643333396536366332343766220a63726561746564203d2022323032362d31322d32365431393a34303a32382e3035393031383533325a220a7265766f6b6564203d2022323032362d31322d32365431393a34303a32382e3130303234343739365a220a', DEFAULT);
INSERT INTO needle.files VALUES ('saved-searches.json', '\x7b0a20202264656661756c74223a207b0a20202020226572726f7273223a207b0a202020202020227175657279223a20226c6576656c3a6572726f72222c0a202020202020226c696e6b223a20222f6578706c6f7265222c0a202020202020227361766564223a2022323032362d31322d32365431393a34303a32382e3634353037373434365a220a202020207d0a20207d0a7d', DEFAULT);
INSERT INTO needle.head VALUES (1, 4, '5556a183-2601-4b4c-b676-48b766678f38', 14, 8428, 17309, 10, 0, 9, NULL, 0, 0, false, 0, NULL, '{}', 12);
INSERT INTO needle.history VALUES (0, 4304346213807226, '2026-12-26 19:40:27.83116+00');
INSERT INTO needle.history VALUES (1, 808089432727591, '2026-12-26 19:40:28.289534+00');
INSERT INTO needle.history VALUES (2, 110069879595647, '2026-12-26 19:40:28.415832+00');
INSERT INTO needle.history VALUES (3, 4259673292242800, '2026-12-26 19:40:28.426173+00');
INSERT INTO needle.history VALUES (4, 3901431088374342, '2026-12-26 19:40:28.49587+00');
INSERT INTO needle.history VALUES (5, 571188787553455, '2026-12-26 19:40:28.544719+00');
INSERT INTO needle.history VALUES (6, 1303402060759706, '2026-12-26 19:40:28.553098+00');
INSERT INTO needle.history VALUES (7, 3643702676220251, '2026-12-26 19:40:28.55742+00');
INSERT INTO needle.history VALUES (8, 1579803900182119, '2026-12-26 19:40:28.60172+00');
INSERT INTO needle.history VALUES (9, 501681960608172, '2026-12-26 19:40:28.625186+00');
INSERT INTO needle.history VALUES (10, 281558086792787, '2026-12-26 19:40:28.636401+00');
INSERT INTO needle.history VALUES (11, 650592880725425, '2026-12-26 19:40:28.652568+00');
INSERT INTO needle.history VALUES (12, 2846125566573669, '2026-12-26 19:40:28.659594+00');
INSERT INTO needle.history VALUES (13, 2756185782171274, '2026-12-26 19:40:28.666008+00');
INSERT INTO needle.history VALUES (14, 1325639542901077, '2026-12-26 19:40:28.67277+00');
INSERT INTO needle.id_runs VALUES (2, 14490, 0, 4194304, 4, NULL);
INSERT INTO needle.id_runs VALUES (4, 140, 0, 4194304, 8, NULL);
INSERT INTO needle.leases VALUES ('garbage', 1798314028187516, '2026-12-26 19:41:28.212218+00');
INSERT INTO needle.log_objects VALUES (1, 1798314028187516, 1, 1, 4200, 13564, 588699, '{}', '2026-12-26 19:40:28.289534+00', 1, '2026-12-26 19:41:28.487745+00', 4, '[{"tenant":"default","signal":"Logs","time_min":1772359200000000000,"time_max":1772363399000000000,"bytes":588699}]');
INSERT INTO needle.log_objects VALUES (2, 1798314028187516, 2, 4201, 4200, 35517, 900965, '{}', '2026-12-26 19:40:28.415832+00', 1, '2026-12-26 19:41:28.487745+00', 4, '[{"tenant":"default","signal":"Spans","time_min":1772359200000000000,"time_max":1772363399000000000,"bytes":900965}]');
INSERT INTO needle.log_objects VALUES (5, 1798314028187516, 3, 8401, 10, 821, 5273, '{}', '2026-12-26 19:40:28.544719+00', 3, '2026-12-26 19:41:28.594439+00', 8, '[{"tenant":"default","signal":"Logs","time_min":1772363400000000000,"time_max":1772363409000000000,"bytes":5273}]');
INSERT INTO needle.log_objects VALUES (6, 1798314028187516, 4, 8411, 10, 976, 6369, '{}', '2026-12-26 19:40:28.553098+00', 3, '2026-12-26 19:41:28.594439+00', 8, '[{"tenant":"default","signal":"Spans","time_min":1772363400000000000,"time_max":1772363409000000000,"bytes":6369}]');
INSERT INTO needle.log_objects VALUES (11, 1798314028187516, 5, 8421, 2, 727, 4411, '{}', '2026-12-26 19:40:28.652568+00', NULL, NULL, NULL, '[{"tenant":"default","signal":"Logs","time_min":1772366400000000000,"time_max":1772366401000000000,"bytes":4411}]');
INSERT INTO needle.log_objects VALUES (12, 1798314028187516, 6, 8423, 2, 752, 4169, '{}', '2026-12-26 19:40:28.659594+00', NULL, NULL, NULL, '[{"tenant":"default","signal":"Logs","time_min":1772364200000000000,"time_max":1772364201000000000,"bytes":4169}]');
INSERT INTO needle.log_objects VALUES (13, 1798314028187516, 7, 8425, 2, 911, 4663, '{}', '2026-12-26 19:40:28.666008+00', NULL, NULL, NULL, '[{"tenant":"default","signal":"Spans","time_min":1772364200000000000,"time_max":1772364201000000000,"bytes":4663}]');
INSERT INTO needle.log_objects VALUES (14, 1798314028187516, 8, 8427, 1, 748, 4066, '{}', '2026-12-26 19:40:28.67277+00', NULL, NULL, NULL, '[{"tenant":"other","signal":"Logs","time_min":1772359207000000000,"time_max":1772359207000000000,"bytes":4066}]');
INSERT INTO needle.log_writers VALUES (1798314028187516, 8, '2026-12-26 19:40:28.67277+00');
INSERT INTO needle.nodes VALUES (1798314028187516, 'compat', 'ingest,index,query', '0.1.0', '2026-12-26 19:40:28.18551+00', '2026-12-26 19:40:28.197739+00', '2026-12-26 19:41:28.197739+00', NULL, NULL, 0, 0, 0, NULL);
INSERT INTO needle.seen VALUES ('\xa6397672008715c9688f46dc1d9fabae', '2026-12-26 19:40:28.289534+00');
INSERT INTO needle.seen VALUES ('\xf23e9e3dc45f62430b3a6876471e660f', '2026-12-26 19:40:28.415832+00');
INSERT INTO needle.seen VALUES ('\x2921e24e8e73946d34ecf246a5ff11d6', '2026-12-26 19:40:28.544719+00');
INSERT INTO needle.seen VALUES ('\x335bcc21b0eae5c1a75db8f0099d532b', '2026-12-26 19:40:28.553098+00');
INSERT INTO needle.seen VALUES ('\xd700493b657ae864c34221ec08c1529e', '2026-12-26 19:40:28.652568+00');
INSERT INTO needle.seen VALUES ('\xa6212a8e0f22abbea44fb371bb3c6ebd', '2026-12-26 19:40:28.659594+00');
INSERT INTO needle.seen VALUES ('\x65382ea40997734b1f573d129aef7add', '2026-12-26 19:40:28.666008+00');
INSERT INTO needle.seen VALUES ('\x4f07214ac2cb26c6da2f06c335492de4', '2026-12-26 19:40:28.67277+00');
INSERT INTO needle.shards VALUES ('default/logs/2026-03-01/0000000000000001-0000000000000001.parquet', '0000000000000001-0000000000000001', 'default', 'logs', 1772359200000000000, 1772363399000000000, 1, 4200, 4200, 19327, 5, 11885, 1596875291, '1', 4, NULL);
INSERT INTO needle.shards VALUES ('default/spans/2026-03-01/0000000000000001-0000000000000001.parquet', '0000000000000001-0000000000000001', 'default', 'spans', 1772359200000000000, 1772363399000000000, 4201, 8400, 4200, 26328, 5, 17467, 2782149195, '2', 4, NULL);
INSERT INTO needle.shards VALUES ('default/logs/2026-03-01/0000000000000003-0000000000000003.parquet', '0000000000000003-0000000000000003', 'default', 'logs', 1772363400000000000, 1772363409000000000, 8401, 8410, 10, 9036, 5, 2624, 2733997446, '3', 8, NULL);
INSERT INTO needle.shards VALUES ('default/spans/2026-03-01/0000000000000003-0000000000000003.parquet', '0000000000000003-0000000000000003', 'default', 'spans', 1772363400000000000, 1772363409000000000, 8411, 8420, 10, 10461, 5, 2933, 1002286404, '4', 8, NULL);
INSERT INTO needle.tombstones VALUES (1, 'default', '\x6f6f726465722d30303038', 8421, 1798314028625071337);
SELECT pg_catalog.setval('needle.flush_ids', 4, true);
SELECT pg_catalog.setval('needle.numbers', 4, true);
SELECT pg_catalog.setval('needle.tombstones_number_seq', 1, true);
ALTER TABLE ONLY needle.claims
    ADD CONSTRAINT claims_pkey PRIMARY KEY (claim);
ALTER TABLE ONLY needle.column_types
    ADD CONSTRAINT column_types_pkey PRIMARY KEY (tenant, lowercase_key);
ALTER TABLE ONLY needle.drafts
    ADD CONSTRAINT drafts_pkey PRIMARY KEY (path);
ALTER TABLE ONLY needle.files
    ADD CONSTRAINT files_pkey PRIMARY KEY (name);
ALTER TABLE ONLY needle.head
    ADD CONSTRAINT head_pkey PRIMARY KEY (one);
ALTER TABLE ONLY needle.history
    ADD CONSTRAINT history_pkey PRIMARY KEY (version);
ALTER TABLE ONLY needle.id_runs
    ADD CONSTRAINT id_runs_pkey PRIMARY KEY (run);
ALTER TABLE ONLY needle.leases
    ADD CONSTRAINT leases_pkey PRIMARY KEY (name);
ALTER TABLE ONLY needle.log_objects
    ADD CONSTRAINT log_objects_pkey PRIMARY KEY (version);
ALTER TABLE ONLY needle.log_objects
    ADD CONSTRAINT log_objects_session_number_key UNIQUE (session, number);
ALTER TABLE ONLY needle.log_writers
    ADD CONSTRAINT log_writers_pkey PRIMARY KEY (session);
ALTER TABLE ONLY needle.nodes
    ADD CONSTRAINT nodes_pkey PRIMARY KEY (session);
ALTER TABLE ONLY needle.seen
    ADD CONSTRAINT seen_pkey PRIMARY KEY (digest);
ALTER TABLE ONLY needle.shards
    ADD CONSTRAINT shards_pkey PRIMARY KEY (path);
ALTER TABLE ONLY needle.tombstones
    ADD CONSTRAINT tombstones_pkey PRIMARY KEY (number);
CREATE INDEX files_kind_idx ON needle.files USING btree (kind);
CREATE INDEX log_objects_claim_idx ON needle.log_objects USING btree (claim) WHERE (flushed IS NULL);
CREATE INDEX log_objects_flushed_idx ON needle.log_objects USING btree (flushed) WHERE (flushed IS NOT NULL);
CREATE INDEX log_objects_version_idx ON needle.log_objects USING btree (version) WHERE (flushed IS NULL);
CREATE INDEX seen_arrived_idx ON needle.seen USING btree (arrived);
CREATE INDEX shards_added_idx ON needle.shards USING btree (added);
CREATE INDEX shards_removed_idx ON needle.shards USING btree (removed) WHERE (removed IS NOT NULL);
CREATE CONSTRAINT TRIGGER note_file AFTER INSERT OR DELETE OR UPDATE ON needle.files DEFERRABLE INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION needle.note_file();
CREATE TRIGGER note_log_object AFTER INSERT ON needle.log_objects FOR EACH ROW EXECUTE FUNCTION needle.note_log_object();
CREATE TRIGGER note_version AFTER UPDATE ON needle.head FOR EACH ROW WHEN ((new.version <> old.version)) EXECUTE FUNCTION needle.note_version();
CREATE TRIGGER refuse_format_1 BEFORE INSERT ON needle.leases FOR EACH ROW WHEN ((new.name = 'maintenance'::text)) EXECUTE FUNCTION needle.refuse_format_1();

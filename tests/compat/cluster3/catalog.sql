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
    flushed bigint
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
INSERT INTO needle.files VALUES ('tokens.toml', '\x23205772697474656e20627920606e6565646c6520746f6b656e603b20686f6c6473206e6f20736563726574732c206f6e6c79207468656972206861736865732e0a76657273696f6e203d20310a0a5b5b746f6b656e735d5d0a6964203d202271777136727a6836220a73636f7065203d202261646d696e220a74656e616e74203d202264656661756c74220a7365637265745f626c616b6533203d202233363437306166656337386439323866643436303737306166613638356439323430666133303833643764663738303562363265636230636434656461623530220a63726561746564203d2022323032362d31322d32365430323a35313a33372e3236313630313132355a220a0a5b5b746f6b656e735d5d0a6964203d2022357374766b6d6f67220a73636f7065203d202261646d696e220a74656e616e74203d20226f74686572220a7365637265745f626c616b6533203d202236636631653030633166613039373634316439666136653262386336633635623534313666353163383531633362646263623535373837656136343431656235220a63726561746564203d2022323032362d31322d32365430323a35313a33372e3430383633303138315a220a0a5b5b746f6b656e735d5d0a6964203d20227a6a3576666c336a220a73636f7065203d202272656164220a74656e616e74203d202264656661756c74220a7365637265745f626c616b6533203d202237306536393564653232396130643064333939306137346537396131376335313665666233313364373031663966366538303564343639666364396361393435220a63726561746564203d2022323032362d31322d32365430323a35313a33372e3531363136393738335a220a0a5b5b746f6b656e735d5d0a6964203d20227770366d6f656174220a73636f7065203d202261646d696e220a74656e616e74203d202264656661756c74220a7365637265745f626c616b6533203d202234643265653634313864616631373930636233646539363139623232366163666539326364666334396439323661353665663038333362666664613762333035220a63726561746564203d2022323032362d31322d32365430323a35313a33372e36323337383233315a220a7265766f6b6564203d2022323032362d31322d32365430323a35313a33372e3731373331323030385a220a', DEFAULT);
INSERT INTO needle.files VALUES ('saved-searches.json', '\x7b0a20202264656661756c74223a207b0a20202020226572726f7273223a207b0a202020202020227175657279223a20226c6576656c3a6572726f72222c0a202020202020226c696e6b223a20222f6578706c6f7265222c0a202020202020227361766564223a2022323032362d31322d32365430323a35313a33392e3331333236353236315a220a202020207d0a20207d0a7d', DEFAULT);
INSERT INTO needle.head VALUES (1, 3, '681f960c-f1fd-4796-9d24-94001e08aad1', 14, 8428, 17309, 10, 0, 9, NULL, 0, 0, false, 0, NULL, '{}');
INSERT INTO needle.history VALUES (0, 3840562730003210, '2026-12-26 02:51:36.965525+00');
INSERT INTO needle.history VALUES (1, 2655216486398150, '2026-12-26 02:51:38.463386+00');
INSERT INTO needle.history VALUES (2, 2640674644350260, '2026-12-26 02:51:38.696263+00');
INSERT INTO needle.history VALUES (3, 2839908874931060, '2026-12-26 02:51:38.724326+00');
INSERT INTO needle.history VALUES (4, 936881341307790, '2026-12-26 02:51:39.032775+00');
INSERT INTO needle.history VALUES (5, 2914134233610711, '2026-12-26 02:51:39.084917+00');
INSERT INTO needle.history VALUES (6, 3812069374552365, '2026-12-26 02:51:39.109379+00');
INSERT INTO needle.history VALUES (7, 3633867160598062, '2026-12-26 02:51:39.118059+00');
INSERT INTO needle.history VALUES (8, 3718670769686368, '2026-12-26 02:51:39.203845+00');
INSERT INTO needle.history VALUES (9, 364292061060512, '2026-12-26 02:51:39.271531+00');
INSERT INTO needle.history VALUES (10, 4131866661947251, '2026-12-26 02:51:39.301809+00');
INSERT INTO needle.history VALUES (11, 1437838652737472, '2026-12-26 02:51:39.339841+00');
INSERT INTO needle.history VALUES (12, 1809134039738428, '2026-12-26 02:51:39.360465+00');
INSERT INTO needle.history VALUES (13, 1692436816392576, '2026-12-26 02:51:39.378785+00');
INSERT INTO needle.history VALUES (14, 2803596881970342, '2026-12-26 02:51:39.396412+00');
INSERT INTO needle.id_runs VALUES (2, 14490, 0, 4194304, 4, NULL);
INSERT INTO needle.id_runs VALUES (4, 140, 0, 4194304, 8, NULL);
INSERT INTO needle.leases VALUES ('garbage', 1798253497898596, '2026-12-26 02:52:37.969771+00');
INSERT INTO needle.leases VALUES ('maintenance with journal', 1798253497898596, '2026-12-26 02:52:37.991067+00');
INSERT INTO needle.log_objects VALUES (1, 1798253497898596, 1, 1, 4200, 13564, 588699, '{}', '2026-12-26 02:51:38.463386+00', 1, '2026-12-26 02:52:39.003195+00', 4);
INSERT INTO needle.log_objects VALUES (2, 1798253497898596, 2, 4201, 4200, 35517, 900965, '{}', '2026-12-26 02:51:38.696263+00', 1, '2026-12-26 02:52:39.003195+00', 4);
INSERT INTO needle.log_objects VALUES (5, 1798253497898596, 3, 8401, 10, 821, 5273, '{}', '2026-12-26 02:51:39.084917+00', 3, '2026-12-26 02:52:39.18549+00', 8);
INSERT INTO needle.log_objects VALUES (6, 1798253497898596, 4, 8411, 10, 976, 6369, '{}', '2026-12-26 02:51:39.109379+00', 3, '2026-12-26 02:52:39.18549+00', 8);
INSERT INTO needle.log_objects VALUES (11, 1798253497898596, 5, 8421, 2, 727, 4411, '{}', '2026-12-26 02:51:39.339841+00', NULL, NULL, NULL);
INSERT INTO needle.log_objects VALUES (12, 1798253497898596, 6, 8423, 2, 752, 4169, '{}', '2026-12-26 02:51:39.360465+00', NULL, NULL, NULL);
INSERT INTO needle.log_objects VALUES (13, 1798253497898596, 7, 8425, 2, 911, 4663, '{}', '2026-12-26 02:51:39.378785+00', NULL, NULL, NULL);
INSERT INTO needle.log_objects VALUES (14, 1798253497898596, 8, 8427, 1, 748, 4066, '{}', '2026-12-26 02:51:39.396412+00', NULL, NULL, NULL);
INSERT INTO needle.log_writers VALUES (1798253497898596, 8, '2026-12-26 02:51:39.396412+00');
INSERT INTO needle.nodes VALUES (1798253497898596, 'compat', 'ingest,index,query', '0.1.0', '2026-12-26 02:51:37.895511+00', '2026-12-26 02:51:37.895511+00', '2026-12-26 02:52:37.895511+00', NULL, NULL, 0, 0, 0, NULL);
INSERT INTO needle.seen VALUES ('\xa6397672008715c9688f46dc1d9fabae', '2026-12-26 02:51:38.463386+00');
INSERT INTO needle.seen VALUES ('\xf23e9e3dc45f62430b3a6876471e660f', '2026-12-26 02:51:38.696263+00');
INSERT INTO needle.seen VALUES ('\x2921e24e8e73946d34ecf246a5ff11d6', '2026-12-26 02:51:39.084917+00');
INSERT INTO needle.seen VALUES ('\x335bcc21b0eae5c1a75db8f0099d532b', '2026-12-26 02:51:39.109379+00');
INSERT INTO needle.seen VALUES ('\xd700493b657ae864c34221ec08c1529e', '2026-12-26 02:51:39.339841+00');
INSERT INTO needle.seen VALUES ('\xa6212a8e0f22abbea44fb371bb3c6ebd', '2026-12-26 02:51:39.360465+00');
INSERT INTO needle.seen VALUES ('\x65382ea40997734b1f573d129aef7add', '2026-12-26 02:51:39.378785+00');
INSERT INTO needle.seen VALUES ('\x4f07214ac2cb26c6da2f06c335492de4', '2026-12-26 02:51:39.396412+00');
INSERT INTO needle.shards VALUES ('default/logs/2026-03-01/0000000000000001-0000000000000001.parquet', '0000000000000001-0000000000000001', 'default', 'logs', 1772359200000000000, 1772363399000000000, 1, 4200, 4200, 19341, 4, 11910, 4193583591, '1', 4, NULL);
INSERT INTO needle.shards VALUES ('default/spans/2026-03-01/0000000000000001-0000000000000001.parquet', '0000000000000001-0000000000000001', 'default', 'spans', 1772359200000000000, 1772363399000000000, 4201, 8400, 4200, 26344, 4, 17492, 719005404, '2', 4, NULL);
INSERT INTO needle.shards VALUES ('default/logs/2026-03-01/0000000000000003-0000000000000003.parquet', '0000000000000003-0000000000000003', 'default', 'logs', 1772363400000000000, 1772363409000000000, 8401, 8410, 10, 8996, 4, 2597, 2723641626, '3', 8, NULL);
INSERT INTO needle.shards VALUES ('default/spans/2026-03-01/0000000000000003-0000000000000003.parquet', '0000000000000003-0000000000000003', 'default', 'spans', 1772363400000000000, 1772363409000000000, 8411, 8420, 10, 10421, 4, 2906, 2763784289, '4', 8, NULL);
INSERT INTO needle.tombstones VALUES (1, 'default', '\x6f6f726465722d30303038', 8421, 1798253499271118231);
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
CREATE TRIGGER note_log_object AFTER INSERT ON needle.log_objects FOR EACH ROW EXECUTE FUNCTION needle.note_log_object();
CREATE TRIGGER note_version AFTER UPDATE ON needle.head FOR EACH ROW WHEN ((new.version <> old.version)) EXECUTE FUNCTION needle.note_version();
CREATE TRIGGER refuse_format_1 BEFORE INSERT ON needle.leases FOR EACH ROW WHEN ((new.name = 'maintenance'::text)) EXECUTE FUNCTION needle.refuse_format_1();

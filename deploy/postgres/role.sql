-- Creates the role `needle`, which owns its schema and has no other right.
-- Each run sets its password.
-- Run it as the administrator of the catalog's database, with psql 15 or newer:
--
--     CATALOG_PASSWORD=... psql --file role.sql ADDRESS
\set ON_ERROR_STOP on
\getenv password CATALOG_PASSWORD

BEGIN;
SELECT 'CREATE ROLE needle' WHERE to_regrole('needle') IS NULL \gexec
ALTER ROLE needle LOGIN PASSWORD :'password';
-- An administrator who is no superuser, as on RDS, needs this ("CREATE SCHEMA" in the manual).
GRANT needle TO CURRENT_USER;
CREATE SCHEMA IF NOT EXISTS needle AUTHORIZATION needle;
COMMIT;

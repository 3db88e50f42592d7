-- Creates the role `needle`, which owns its schema and has no other right.
-- Run it as the administrator of the catalog's database, with psql 15 or newer:
--
--     CATALOG_PASSWORD=... psql --file role.sql ADDRESS
\set ON_ERROR_STOP on
\getenv password CATALOG_PASSWORD

BEGIN;
CREATE ROLE needle LOGIN PASSWORD :'password';
-- An administrator who is no superuser, as on RDS, needs this ("CREATE SCHEMA" in the manual).
GRANT needle TO CURRENT_USER;
CREATE SCHEMA needle AUTHORIZATION needle;
COMMIT;

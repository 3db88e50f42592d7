#!/bin/sh
# Generates the secrets of the compose files: the folder tokens, and .env. It keeps those that exist.
set -eu
CDPATH='' cd "$(dirname "$0")"

random() { od -An -N32 -tx1 /dev/urandom | tr -d ' \n'; }

umask 077
mkdir -p tokens
chmod 700 tokens
for name in admin ingest read peer; do
    [ -s "tokens/$name" ] || random >"tokens/$name"
    # A secret keeps its owner and mode in a container (github.com/docker/compose/issues/9648).
    # So the file is readable for all, and its folder keeps the other users of the machine out.
    chmod 644 "tokens/$name"
done

touch .env
chmod 600 .env
[ -z "$(tail -c 1 .env)" ] || echo >>.env
for name in GRAFANA_PASSWORD POSTGRES_PASSWORD CATALOG_PASSWORD S3_SECRET_KEY; do
    grep -q "^$name=." .env || echo "$name=$(random)" >>.env
done

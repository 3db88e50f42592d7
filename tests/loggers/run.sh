#!/bin/sh
# Runs real loggers, imports their files, and compares the records with what was logged.
#
#     sh tests/loggers/run.sh PROGRAM [arguments of pytest]
#
# `sh tests/tools.sh interop` installs nginx, logback and PostgreSQL.
set -eu

PROGRAM=$(realpath -e -- "${1:?pass the program, as in target/debug/needle}")
shift
CDPATH='' cd "$(dirname "$0")/../.."

venv=$(sh deploy/dist/venv.sh packages-venv tests/packages/requirements.txt)

PINO=$(dirname "$venv")/tools/pino
mkdir -p "$PINO"
cp -pR tests/loggers/node/. "$PINO"
# npm writes this file last.
[ "$PINO/node_modules/.package-lock.json" -nt "$PINO/package-lock.json" ] || (cd "$PINO" && npm ci)

export PROGRAM PINO
exec "$venv/bin/python" -B -m pytest tests/loggers "$@"

#!/bin/sh
# Installs the packages of the application, and runs the Python of the tests with the arguments.
#
#     sh tests/real_app/with-packages.sh tests/real_app/record.py
#
# `sh tests/tools.sh interop` installs nginx, PostgreSQL and Redis.
set -eu
CDPATH='' cd "$(dirname "$0")/../.."

venv=$(sh deploy/dist/venv.sh packages-venv tests/packages/requirements.txt)
REAL_APP_VENV=$(sh deploy/dist/venv.sh tools/real-app tests/real_app/app/requirements.txt)

REAL_APP_PRICES=$REAL_APP_VENV-prices
mkdir -p "$REAL_APP_PRICES"
cp -pR tests/real_app/app/prices/. "$REAL_APP_PRICES"
# npm writes this file last.
[ "$REAL_APP_PRICES/node_modules/.package-lock.json" -nt "$REAL_APP_PRICES/package-lock.json" ] ||
    (cd "$REAL_APP_PRICES" && npm ci)

export REAL_APP_VENV REAL_APP_PRICES
PYTHONPATH=tests/packages exec "$venv/bin/python" -B "$@"

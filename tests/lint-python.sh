#!/bin/sh
# Checks the format, the lints and the types of the Python code that builds and tests needle.
set -eu
CDPATH='' cd "$(dirname "$0")/.."

venv=$(sh deploy/dist/venv.sh packages-venv tests/packages/requirements.txt)
set -- deploy/dist/*.py deploy/licenses/*.py tests/browsers/*.py tests/cluster/*.py \
    tests/compat/*.py tests/cross/*.py tests/deploy/*.py tests/harness/*.py tests/loggers/*.py \
    tests/packages/*.py tests/runner/*.py tests/sdk/python/*_oracle.py

"$venv/bin/ruff" format --no-cache --check "$@" tests/real_app tests/senders
"$venv/bin/ruff" check --no-cache "$@" tests/real_app tests/senders
"$venv/bin/mypy" --strict --cache-dir "$venv/mypy-cache" "$@"
# One run of mypy accepts only one conftest.py.
MYPYPATH=tests/harness "$venv/bin/mypy" --strict --cache-dir "$venv/mypy-cache-real-app" \
    tests/real_app/*.py tests/senders/*.py
# Only `make interop` installs Django and Celery, so their types are unknown here.
"$venv/bin/mypy" --strict --cache-dir "$venv/mypy-cache-shop" --ignore-missing-imports \
    --allow-subclassing-any --allow-untyped-decorators tests/real_app/app/shop

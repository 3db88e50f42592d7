#!/bin/sh
# Runs one story of the browser UI in Firefox and in WebKit.
#
#     sh tests/browsers/run.sh PROGRAM [arguments of pytest]
#
# `sh tests/tools.sh interop` installs both, and the display that WebKit needs.
set -eu

PROGRAM=$(realpath -e -- "${1:?pass the program, as in target/debug/needle}")
shift
CDPATH='' cd "$(dirname "$0")/../.."

venv=$(sh deploy/dist/venv.sh packages-venv tests/packages/requirements.txt)

export PROGRAM
exec "$venv/bin/python" -B -m pytest tests/browsers "$@"

#!/bin/sh
# Tests the compose files, the chart, the Terraform module, the alert rules and the dashboard.
# Checks the workflows and the shell scripts.
#
#     sh tests/deploy/run.sh PROGRAM [arguments of pytest]
#
# `sh tests/tools.sh interop` installs the programs that it needs.
set -eu

PROGRAM=$(realpath -e -- "${1:?pass the program, as in target/debug/needle}")
shift
CDPATH='' cd "$(dirname "$0")/../.."

venv=$(sh deploy/dist/venv.sh tools/deploy-python tests/deploy/requirements.txt)
TOOLS=$(dirname "$venv")
PATH=$venv/bin:$TOOLS/deploy/bin:$TOOLS/linters/bin:$TOOLS/minio/bin:$PATH

# Without the developer's variables and home folder, no tool finds a real cluster or account.
home=$(mktemp -d)
trap 'rm -rf "$home"' EXIT
env -i PATH="$PATH" HOME="$home" LANG=C.UTF-8 PROGRAM="$PROGRAM" TOOLS="$TOOLS" \
    AWS_EC2_METADATA_DISABLED=true python -B -m pytest tests/deploy "$@"

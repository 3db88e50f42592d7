#!/bin/sh
# Runs a shop under OpenTelemetry's instrumentation, and compares needle's answers with its ledger.
#
#     sh tests/real_app/run.sh PROGRAM [arguments of pytest]
set -eu

PROGRAM=$(realpath -e -- "${1:?pass the program, as in target/debug/needle}")
shift

export PROGRAM
exec sh "$(dirname "$0")/with-packages.sh" -m pytest tests/real_app "$@"

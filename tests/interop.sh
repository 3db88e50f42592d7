#!/bin/sh
# Runs a suite of `make interop` that is not in Rust, with PROGRAM or else the program of the tests.
#
#     sh tests/interop.sh SUITE [arguments of pytest]
#
# `sh tests/tools.sh interop` installs the programs that the suites need.
set -eu
suite=$1
shift
target=${CARGO_TARGET_DIR:-target}

if [ -z "${PROGRAM:-}" ]; then
    make --no-print-directory build
    PROGRAM=$target/debug/needle
else
    # The version of a given program names its own commit.
    unset NEEDLE_COMMIT
fi
PROGRAM=$(realpath -e -- "$PROGRAM")
export PROGRAM

case $suite in
cross) sh tests/cross/run.sh "$PROGRAM" ;;
deploy)
    old=${OLD:-$(sh tests/bench/base.sh dev 2eb5297d)}
    sh tests/deploy/run.sh "$PROGRAM" "$old" "$@"
    ;;
packages)
    make --no-print-directory dist PROGRAM="$PROGRAM" DIST="$target/packages"
    sh tests/packages/run.sh "$target/packages" "$@"
    ;;
readers)
    for age in old new; do
        venv=$(sh deploy/dist/venv.sh "tools/readers-$age" "tests/readers/$age.txt")
        PYTHONPATH=tests/harness "$venv/bin/python" -B tests/readers/read.py "$PROGRAM"
    done
    ;;
*)
    venv=$(sh deploy/dist/venv.sh packages-venv tests/packages/requirements.txt)
    "$venv/bin/python" -B -m pytest "tests/$suite" "$@"
    ;;
esac

#!/bin/sh
# Checks the programs of `make bench BASE=file`, so that a wrong name fails before the build.
# usage: check-programs.sh BASE PROGRAM BUILT
# PROGRAM may be empty. BUILT is the program that the build of the benchmark writes.

fail() {
    echo "make bench: $1" >&2
    exit 2
}

check() {
    [ -f "$2" ] && [ -x "$2" ] || fail "$1=$2 is not an executable file: name a built needle"
    "$(realpath "$2")" --version 2>/dev/null </dev/null | grep -q '^needle [0-9]' ||
        fail "$1=$2 does not answer --version as needle does: name a built needle"
}

[ -n "$1" ] || fail "PROGRAM is only used in a comparison: add BASE=file"
check BASE "$1"
[ -z "$2" ] || check PROGRAM "$2"
[ "$(realpath "$1")" != "$(realpath -m "$3")" ] || fail "the build replaces BASE=$1: name a copy of it"

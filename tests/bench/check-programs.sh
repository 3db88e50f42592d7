#!/bin/sh
# Checks the programs of a comparison, so that a wrong name fails before the build.
# usage: check-programs.sh BUILT NAME=FILE...
# BUILT is the program that the build of the benchmark writes. A FILE may be empty.

fail() {
    echo "error: $1" >&2
    exit 2
}

check() {
    [ -f "$2" ] && [ -x "$2" ] || fail "$1=$2 is not an executable file: name a built needle"
    "$(realpath "$2")" --version 2>/dev/null </dev/null | grep -q '^needle [0-9]' ||
        fail "$1=$2 does not answer --version as needle does: name a built needle"
}

built=$(realpath -m "$1")
shift
for variable; do
    name=${variable%%=*}
    file=${variable#*=}
    [ -n "$file" ] || continue
    check "$name" "$file"
    [ "$name" = PROGRAM ] || [ "$(realpath "$file")" != "$built" ] ||
        fail "the build replaces $variable: name a copy of it"
done

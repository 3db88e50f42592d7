#!/bin/sh
# Runs every target, or those in TARGET, with libFuzzer: each for RUNS inputs or DURATION seconds,
# from SEED. Ends with a table, and exits with 1 if a target has failed. INPUT tests only that file.
# The folder fuzz/<target> in Cargo's target folder keeps the log and the inputs with new coverage.
set -eu
cd "$(dirname "$0")/../.."
cargo="${CARGO:-cargo}"
profile="${PROFILE:-release}"

# Only our crates are built again, with coverage counters and overflow checks.
set -- build --profile "$profile" --example guided --workspace --features needle-fuzz/guided
# Each comparison of the program calls libFuzzer.
set -- "$@" --config "profile.$profile.package.libfuzzer-sys.opt-level=3"
for package in needle needle-api needle-ingest needle-language needle-model needle-query \
    needle-sql needle-stitch needle-storage needle-web needle-fuzz; do
    set -- "$@" --config "profile.$profile.package.$package.overflow-checks=true"
done
RUSTC_WORKSPACE_WRAPPER="$PWD/tests/fuzz/instrument.sh" $cargo "$@"
folder=$(realpath "${CARGO_TARGET_DIR:-target}")
guided="$folder/$profile/examples/guided"
[ "$profile" != dev ] || guided="$folder/debug/examples/guided"
INPUT=${INPUT:+$(realpath "$INPUT")}
cd tests/fuzz

known=$(FUZZ_LIST=1 "$guided")
targets="${TARGET:-$known}"
for target in $targets; do
    if ! echo "$known" | grep -qxF -e "$target"; then
        printf 'there is no target %s: use one of\n%s\n' "$target" "$known" >&2
        exit 2
    fi
done

# Runs the target FUZZ_TARGET in the folder $work.
fuzz() {
    if [ -n "$INPUT" ]; then
        "$guided" -timeout=60 -print_final_stats=1 "$INPUT"
        return
    fi
    # The first start only writes the seeds, the words and the maximum length.
    rm -rf "$work/seeds"
    FUZZ_SEEDS="$work/seeds" "$guided" -runs=0 -verbosity=0 -artifact_prefix="$work/" || return
    "$guided" "$work/kept" "$work/seeds" -dict="$work/seeds.words" -seed="${SEED:-1}" \
        -runs="${RUNS:--1}" -max_total_time="${DURATION:-600}" \
        -max_len="$(cat "$work/seeds.longest")" -timeout=60 -rss_limit_mb=2048 \
        -artifact_prefix="$work/" -print_final_stats=1
}

# Prints the group of a pattern in the last line of $log that matches it.
last() {
    LC_ALL=C sed -n "s/$1/\1/p" "$log" | tail -n 1
}

# libFuzzer handles Ctrl-C itself, so the loop would go on with the next target.
trap 'exit 130' INT
table='| target | inputs | edges | result |
|---|---|---|---|'
status=0
for target in $targets; do
    export FUZZ_TARGET="$target"
    work="$folder/fuzz/$target"
    log="$work/${INPUT:+input.}log"
    mkdir -p "$work/kept"
    echo "== $target" >&2
    result=passed
    if ! fuzz >"$log" 2>&1; then
        tail -n 40 "$log" >&2
        failing=$(last '.*Test unit written to \(.*\)')
        result="failed: ${failing:-$log}"
        status=1
    fi
    inputs=$(last '^stat::number_of_executed_units: *\([0-9]*\)')
    edges=$(last '^#[0-9].* cov: \([0-9]*\) .*')
    table="$table
| $target | ${inputs:--} | ${edges:--} | $result |"
done
echo "$table"
exit "$status"

#!/bin/sh
# Runs the benchmark that `make bench IN=NAME` names. docs/internals/benchmarks.md describes them.
#
# DEV holds the variables of the dev build. Make passes all others from its command line.
set -eu
cargo=${CARGO:-cargo}
target=$(realpath -m "${CARGO_TARGET_DIR:-target}")
name=${IN:-${BASE:+compare}}

fail() {
    echo "error: $1" >&2
    exit 2
}

case $name in
base | quick) profile=${PROFILE:-dev} ;;
*) profile=${PROFILE:-release} ;;
esac
# The last release gets the same variables, and so the same compiler, as the new program.
case $profile in
dev) variables=$DEV built=$target/debug/needle ;;
tuning) variables=NEEDLE_COMMIT=dev built=$target/tuning/needle ;;
release) variables='' built=$target/release/needle ;;
*) fail "PROFILE=$profile is not supported: use dev, tuning or release" ;;
esac

# A wrong name of a program fails before the build.
for given in "PROGRAM=${PROGRAM:-}" "BASE=${BASE:-}" "RELEASE=${RELEASE:-}"; do
    file=${given#*=}
    [ -n "$file" ] || continue
    "$(realpath -m "$file")" --version 2>/dev/null </dev/null | grep -q '^needle [0-9]' ||
        fail "$given does not answer --version as needle does: name a built needle"
    [ "${given%%=*}" = PROGRAM ] || [ "$(realpath "$file")" != "$built" ] ||
        fail "the build replaces $given: name a copy of it"
done
# Cargo runs the benchmark in tests/support, so its paths must be absolute.
measured=$(realpath -m "${PROGRAM:-$built}")
data=$(realpath -m "${DATA:?}")

# Runs Cargo with the variables $1.
cargo_with() {
    words="$1 $cargo"
    shift
    # shellcheck disable=SC2086 # a list of variables, and a command
    env $words "$@"
}

last_release() {
    # shellcheck disable=SC2086 # a list of variables
    env $variables sh tests/bench/base.sh "$profile"
}

figures() {
    [ -n "${PROGRAM:-}" ] || cargo_with "$variables" build --locked --profile "$profile"
    export TEST_PROGRAM="$measured"
    set -- --locked --workspace --bench figures -- --seed "${SEED:-1}" "$@"
    # A comparison has no baseline, so with PROGRAM the build of the tests is enough.
    if [ -n "${PROGRAM:-}" ] && [ -n "${base:-}" ]; then
        cargo_with "$DEV" test "$@"
    else
        cargo_with "$variables" bench --profile "$profile" "$@"
    fi
}

# Runs the tests of the suite $1 that have the text $2 in their name.
tests() {
    set -- --test "$1" -- --include-ignored --nocapture --test-threads 1 "$2"
    if [ -n "${PROGRAM:-}" ]; then
        export TEST_PROGRAM="$measured"
        cargo_with "$DEV" test --workspace "$@"
    else
        cargo_with '' test --release "$@"
    fi
}

records=${RECORDS:-300000}
set -- --records "$records" --spans "${SPANS:-$records}"
case $name in
'')
    set -- ${RECORDS:+--records "$RECORDS"} ${SPANS:+--spans "$SPANS"}
    [ "$profile" != release ] || set -- "$@" --manual "$PWD"
    figures "$@"
    ;;
base) last_release ;;
quick)
    base=${BASE:-$(last_release)}
    figures --base "$(realpath "$base")" --quick
    ;;
compare)
    [ -z "${PROGRAM:-}" ] || [ -n "${RELEASE:-}${PROFILE:-}" ] ||
        fail "the last release needs the profile of PROGRAM: add PROFILE=dev, tuning or release"
    base=${RELEASE:-$(last_release)}
    figures "$@" --base "$(realpath "$base")" --base "$(realpath "$BASE")" --data "$data"
    ;;
flood | grafana | kafka | otlp | redaction | relations | tails | teams) figures "$@" "--$name" ;;
causes | pages) figures "$@" "--$name" --times "${TIMES:-10}" ;;
files) figures --files "${MEGABYTES:-1000}" ;;
journeys) figures "$@" --journey "${JOURNEY:-100000}" ;;
lines) figures "$@" --lines --data "$data" ;;
shards) figures --shards "${SHARDS:-10,1000,10000}" ;;
peers)
    venv=$(sh deploy/dist/venv.sh peers tests/bench/peers/requirements.txt)
    rm -rf "$venv/requests" && mkdir "$venv/requests"
    figures "$@" --write "$venv/requests"
    PYTHONPATH=tests/harness "$venv/bin/python" -B tests/bench/peers/main.py \
        "$measured" "$venv/requests" "$records" "${SEED:-1}"
    ;;
replay)
    export LOG_MB="${LOG_MB:-1000}"
    tests fault_injection long_log
    ;;
cluster)
    sh tests/tools.sh interop
    export ID_INDEX_KEYS=100000000 CLUSTER_MINIO=1 CLUSTER_NODES=1,3,6 CLUSTER_RECORDS=1000000 \
        CLUSTER_MERGED_RECORDS=8000000 CLUSTER_SHARDS=10000 CLUSTER_COLD_SHARDS=1000 \
        CLUSTER_LISTED_SHARDS=1000000 CLUSTER_ROUNDS=300 CLUSTER_AGENT_SECONDS=60 \
        CLUSTER_AGENT_LINES=20000
    [ -n "${PROGRAM:-}" ] ||
        cargo_with '' test --release -p needle-storage --lib -- --ignored --nocapture "closed::${ONLY:-}"
    tests cluster "costs::${ONLY:-}"
    ;;
*) fail "unknown benchmark IN=$name: see docs/internals/benchmarks.md" ;;
esac

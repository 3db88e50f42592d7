#!/bin/sh
# Prints the path of the last release's program in a profile of Cargo. Builds it if it is missing.
# usage: base.sh dev|tuning|release [COMMIT of another release]
set -eu
CDPATH='' cd "$(dirname "$0")/../.."
profile=$1

fail() {
    echo "error: $1" >&2
    exit 2
}

# Prints the tables of the manifest $2 that are the shared profiles ($1 is 1), or all others (0).
tables() {
    awk -v wanted="$1" -v heading="^.profile[.]($shared)[].]" \
        '/^\[/ { is_shared = $0 ~ heading } is_shared == wanted && !/^(#|$)/' "$2"
}

build() {
    git cat-file -e "$commit^{commit}" 2>/dev/null ||
        fail "the last release, $commit, is not in the history of this folder: use a git clone, \
and run \`git fetch --unshallow\` if it is shallow"
    echo "Building the release $commit once, with all its dependencies, as $program" >&2

    # The folder for temporary files is often too small for a build.
    mkdir -p "$cache"
    work=$(mktemp -d "$cache/build.XXXXXX")
    trap 'rm -rf "$work"' EXIT
    trap 'exit 130' HUP INT TERM
    git archive "$commit" | tar -x -C "$work"

    # `cargo --config` would keep the settings that this checkout has removed.
    manifest=$(tables 0 "$work/Cargo.toml" && tables 1 Cargo.toml)
    printf '%s\n' "$manifest" >"$work/Cargo.toml"

    # In a shared target folder, Cargo would take these crates for those of the checkout. No
    # comparison needs a default feature.
    CARGO_TARGET_DIR=$work/target CARGO_BUILD_BUILD_DIR=$work/target NEEDLE_COMMIT=$commit \
        ${CARGO:-cargo} build --locked --no-default-features --profile "$profile" \
        --manifest-path "$work/Cargo.toml" >&2
    mv "$work/target/$output/needle" "$program"
}

# Both programs share the profiles of developers, so that only their code differs. A release keeps
# the profile that users got, so that a loss through its settings shows.
case $profile in
dev) output=debug shared=dev ;;
tuning) output=tuning shared='tuning|release' ;;
release) output=release shared=none ;;
esac

# As in `## 0.2.0 (2eb5297d)`. A version that is not released has no commit.
commit=${2:-$(sed -n 's/^## .* (\([0-9a-f]\{7,\}\))$/\1/p' CHANGELOG.md | head -n 1)}
[ -n "$commit" ] || fail "no heading of CHANGELOG.md names a commit: add that of the last release"

compiler="$("${RUSTC:-rustc}" -vV) ${RUSTC_WORKSPACE_WRAPPER:-} ${RUSTFLAGS:-} ${OPENSSL_NO_VENDOR:-}"
settings=$({ echo "$compiler" && tables 1 Cargo.toml; } | cksum | cut -d ' ' -f 1)
cache=$(realpath -m "${XDG_CACHE_HOME:-$HOME/.cache}/needle-base")
program=$cache/$commit-$profile-$settings
[ -x "$program" ] || build
printf '%s\n' "$program"

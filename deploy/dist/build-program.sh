#!/bin/sh
# Builds the program for the packages, and prints its path. The program also runs on older systems
# than the one that builds it.
#
#     sh deploy/dist/build-program.sh [PROCESSOR [PROFILE]]
#
# On Linux, PROCESSOR may name another one, such as aarch64. Rust needs its standard library.
set -eu
CDPATH='' cd "$(dirname "$0")/../.."

processor=${1:-$(uname -m)}
profile=${2:-dist}
glibc=2.28
# The oldest version for Apple silicon (The rustc book, "*-apple-darwin").
macos=11.0

# Zig links the program against an old glibc.
build_for_linux() {
    triple=$processor-unknown-linux-gnu
    venv=$(sh deploy/dist/venv.sh zigbuild-venv deploy/dist/requirements.txt)

    # cargo-zigbuild names its compiler in a variable of the target. The `configure` of librdkafka
    # reads only CC, and would otherwise use the headers of this machine's glibc.
    export CC="$venv/zig-cc-$processor" HOST_CC=cc
    sh deploy/dist/zig-cc.sh "$processor-linux-gnu.$glibc" "$CC"

    # cargo-zigbuild starts Zig as `python3 -m ziglang`, and reads the version of glibc from the end
    # of the target's name.
    PATH="$venv/bin:$PATH" cargo-zigbuild zigbuild --locked --profile "$profile" -p needle \
        --target "$triple.$glibc" --target-dir "$target"
}

# The `configure` of librdkafka may find Homebrew's OpenSSL and zstd, which does no harm: the
# bundled headers come first, and only librdkafka.a is linked (rdkafka-sys, build.rs).
#
# Apple silicon runs only signed code. The linker adds an ad hoc signature, and rustc strips with
# its own objcopy (rustc_codegen_ssa, back/link.rs), which writes a new one.
build_for_macos() {
    triple=$(rustc --print host-tuple)
    # rustc and Xcode's compiler both read this variable (the same page of the rustc book).
    MACOSX_DEPLOYMENT_TARGET=$macos cargo build --locked --profile "$profile" -p needle \
        --target "$triple" --target-dir "$target"
}

target=${CARGO_TARGET_DIR:-target}
mkdir -p "$target"
target=$(CDPATH='' cd "$target" && pwd)

case $(uname -s) in
Linux) build_for_linux >&2 ;;
Darwin) build_for_macos >&2 ;;
*)
    echo "error: packages are built on Linux and macOS only: use 'make install' on this system" >&2
    exit 1
    ;;
esac

[ "$profile" != dev ] || profile=debug
printf '%s\n' "$target/$triple/$profile/needle"

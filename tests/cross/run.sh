#!/bin/sh
# Compiles the whole program for Arm Linux and for Apple silicon, on Linux with x86_64. Then uses
# the Linux program under qemu, beside PROGRAM.
#
#     sh tests/cross/run.sh PROGRAM
#
# `sh tests/tools.sh cross` installs the programs that it needs.
set -eu

program=$(realpath -e -- "${1:?pass the program, as in target/debug/needle}")
CDPATH='' cd "$(dirname "$0")/../.."
pytest=$(sh deploy/dist/venv.sh packages-venv tests/packages/requirements.txt)
target=$(dirname "$pytest")

export CARGO_TARGET_DIR="$target/cross"
export NEEDLE_COMMIT=dev CARGO_INCREMENTAL=0
unset RUSTC_WORKSPACE_WRAPPER OPENSSL_NO_VENDOR
# The last level wins over those of Cargo.toml, which shortens the build.
export CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_RUSTFLAGS=-Copt-level=0
export CARGO_TARGET_AARCH64_APPLE_DARWIN_RUSTFLAGS=-Copt-level=0

arm=$(sh deploy/dist/build-program.sh aarch64 dev)
PROGRAM=$program ARM_PROGRAM=$arm "$pytest/bin/python" -B -m pytest tests/cross
sh tests/cross/macos.sh

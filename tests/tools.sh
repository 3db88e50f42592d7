#!/bin/sh
# Installs what the tests need: tools.sh [system|lint|test|complete|interop|cross].
#
#     system    the packages of tests/runner/needs.py, as root on Debian
#     lint      the packages of the UI
#     test      these, cargo-nextest, and the S3 server if Python has venv
#     complete  all of the above; fails if a package of the system is missing
#     interop   the same, with the programs of `make interop`
#     cross     the same, with the programs of the suite `cross` instead
set -eu
goal=${1:-complete}

packages() { python3 -B tests/runner/system_packages.py "$@"; }

case $goal in
system | complete | interop | cross)
    sh tests/toolchain.sh --install node cc python
    packages install "$goal"
    [ "$goal" != system ] || exit 0
    packages require "$goal"
    ;;
esac

npm_install() {
    # npm writes this file last.
    [ "$1/node_modules/.package-lock.json" -nt "$1/package-lock.json" ] ||
        (cd "$1" && npm ci --no-audit --no-fund)
}

npm_install web/ui
[ "$goal" != lint ] || exit 0

# tests/support/tools.rs and tests/harness/commands.py find the folders below this one.
mkdir -p "${CARGO_TARGET_DIR:-target}/tools"
tools=$(CDPATH='' cd "${CARGO_TARGET_DIR:-target}/tools" && pwd)

# Without optimisation, its build takes a fraction of the time.
command -v cargo-nextest >/dev/null || [ -x "$tools/nextest/bin/cargo-nextest" ] ||
    env -u CARGO_TARGET_DIR -u RUSTC_WORKSPACE_WRAPPER CARGO_PROFILE_DEV_DEBUG=false \
        cargo install cargo-nextest@0.9.154 --locked --debug --no-default-features --root "$tools/nextest"

packages has venv || exit 0
venv() { sh deploy/dist/venv.sh "tools/$1" "$2" >/dev/null; }
venv s3 tests/cluster/requirements.txt

# Installs a copy of the npm package in the folder $2.
npm_copy() {
    mkdir -p "$tools/$1"
    cp -pR "$2/." "$tools/$1"
    npm_install "$tools/$1"
}

conda_install() {
    folder=$tools/$1
    shift
    [ ! -d "$folder/bin" ] || return 0
    command -v micromamba >/dev/null || {
        echo "the tests need micromamba, which installs $*" >&2
        exit 1
    }
    micromamba create --quiet --yes --prefix "$folder" --override-channels --channel conda-forge "$@"
}

[ "$goal" != cross ] || rustup target add aarch64-apple-darwin aarch64-unknown-linux-gnu
[ "$goal" = interop ] || exit 0

venv python tests/sdk/python/requirements.txt
venv real-app tests/real_app/app/requirements.txt
npm_copy node tests/sdk/node
npm_copy azurite tests/cluster/azurite
npm_copy pino tests/loggers/node
npm_copy payments tests/senders/node
npm_copy prices tests/real_app/app/prices

# Without modules, Go reads only Debian's sources, and downloads nothing.
GO111MODULE=off GOPATH=/usr/share/gocode GOCACHE=$tools/go-cache \
    go build -o "$tools/log-driver" tests/senders/programs/log_driver.go

command -v minio >/dev/null || conda_install minio minio-server=2025.01.20.14.49.07
conda_install grafana loki-logcli=3.5.8 jaeger-all-in-one=1.31.0 prometheus=2.34.0
conda_install chain traefik=3.7.1 deno=2.8.0
conda_install linters actionlint=1.7.12 shellcheck=0.11.0
conda_install deploy docker-compose=5.5.1 etcd=3.4.16 kubernetes-client=1.34.3 \
    kubernetes-helm=4.2.0 kubernetes-server=1.34.3 opentofu=1.11.5 terraform-provider-aws=6.46.0

#!/bin/sh
# Installs what the tests need: tools.sh [system|lint|test|complete|interop|cross].
#
#     system    the packages of tests/runner/needs.py, as root on Debian
#     lint      the packages of the UI
#     test      these, and the S3 server if Python has venv
#     complete  all of the above; fails if a package of the system is missing
#     interop   the same, with the programs of `make interop`
#     cross     the same, with the programs of `make interop IN=cross` instead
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

packages has venv || exit 0
# tests/support/tools.rs finds these folders.
s3=$(sh deploy/dist/venv.sh tools/s3 tests/cluster/requirements.txt)
tools=$(dirname "$s3")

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

sh deploy/dist/venv.sh tools/python tests/sdk/python/requirements.txt >/dev/null
node=$tools/node
mkdir -p "$node"
cp -pR tests/sdk/node/. "$node"
npm_install "$node"

mkdir -p "$tools/azurite"
cp -pR tests/cluster/azurite/. "$tools/azurite"
npm_install "$tools/azurite"

command -v minio >/dev/null || conda_install minio minio-server=2025.01.20.14.49.07
conda_install grafana loki-logcli=3.5.8 jaeger-all-in-one=1.31.0 prometheus=2.34.0
conda_install chain traefik=3.7.1 deno=2.8.0
conda_install linters actionlint=1.7.12 shellcheck=0.11.0
conda_install deploy docker-compose=5.5.1 etcd=3.4.16 kubernetes-client=1.34.3 \
    kubernetes-helm=4.2.0 kubernetes-server=1.34.3 opentofu=1.11.5 terraform-provider-aws=6.46.0

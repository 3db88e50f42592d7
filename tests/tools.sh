#!/bin/sh
# Installs what the tests need: tools.sh [system|lint|test|interop], each with the ones before it.
# It installs packages of the system as root on Debian, and names the missing ones elsewhere.
set -eu
goal=${1:-test}

missing=""
need() { missing="$missing $1"; }

command -v c++ >/dev/null && perl -MIPC::Cmd -e 1 2>/dev/null || need build-essential
command -v python3 >/dev/null || need python3
python3 -c 'import ensurepip, venv' 2>/dev/null || need python3-venv
command -v less >/dev/null || need less
if [ "$goal" = interop ]; then
    command -v javac >/dev/null || need default-jdk-headless
    [ -e /usr/share/java/logback-classic.jar ] || need liblogback-java
    [ -x /usr/sbin/rsyslogd ] || need rsyslog
    ls /usr/lib/*/rsyslog/lmnsd_gtls.so >/dev/null 2>&1 || need rsyslog-gnutls
    [ -x /lib/systemd/systemd-journal-upload ] || need systemd-journal-remote
    command -v prometheus-alertmanager >/dev/null || need prometheus-alertmanager
    command -v promtool >/dev/null || need prometheus
    command -v redis-server >/dev/null || need redis-server
    command -v openssl >/dev/null || need openssl
fi
command -v npm >/dev/null || need npm
command -v initdb >/dev/null || ls /usr/lib/postgresql/*/bin/initdb >/dev/null 2>&1 || need postgresql
command -v pgbouncer >/dev/null || [ -x /usr/sbin/pgbouncer ] || need pgbouncer
command -v nginx >/dev/null || [ -x /usr/sbin/nginx ] || need nginx
command -v curl >/dev/null || need curl
# The browser tests prefer the headless shell, and accept a full browser where it is not installed.
if ! command -v chromium-headless-shell >/dev/null; then
    if [ "$(id -u)" = 0 ] && [ -e /etc/os-release ] && grep -qx ID=debian /etc/os-release; then
        need chromium-headless-shell
    else
        command -v chromium >/dev/null || command -v google-chrome >/dev/null || need chromium
    fi
fi

if [ -n "$missing" ]; then
    if [ "$(id -u)" = 0 ] && command -v apt-get >/dev/null; then
        echo "installing$missing"
        apt-get update --quiet=2
        # shellcheck disable=SC2086 # a list of packages
        DEBIAN_FRONTEND=noninteractive apt-get install --quiet=2 --yes --no-install-recommends $missing >/dev/null
    else
        echo "the tests need$missing: install them (on Debian: apt-get install$missing)" >&2
        exit 1
    fi
fi

# The UI is built by Vite, which needs a Node.js of these days.
node -e 'const [major, minor] = process.versions.node.split(".").map(Number); process.exit(major > 20 || (major === 20 && minor >= 19) ? 0 : 1)' || {
    echo "Node.js 20.19 or newer is needed, here is $(node --version)" >&2
    exit 1
}
[ "$goal" != system ] || exit 0

npm_install() {
    # npm writes this file last.
    [ "$1/node_modules/.package-lock.json" -nt "$1/package-lock.json" ] ||
        (cd "$1" && npm ci --no-audit --no-fund)
}

npm_install web/ui
[ "$goal" != lint ] || exit 0

# tests/support/tools.rs finds these folders.
s3=$(sh deploy/dist/venv.sh tools/s3 tests/cluster/requirements.txt)
[ "$goal" = interop ] || exit 0

sh deploy/dist/venv.sh tools/python tests/sdk/python/requirements.txt >/dev/null
node=$(dirname "$s3")/node
mkdir -p "$node"
cp -pR tests/sdk/node/. "$node"
npm_install "$node"

tools=$(dirname "$s3")
mkdir -p "$tools/azurite"
cp -pR tests/cluster/azurite/. "$tools/azurite"
npm_install "$tools/azurite"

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

command -v minio >/dev/null || conda_install minio minio-server=2025.01.20.14.49.07
conda_install grafana loki-logcli=3.5.8 jaeger-all-in-one=1.31.0 prometheus=2.34.0
conda_install linters actionlint=1.7.12 shellcheck=0.11.0
conda_install deploy docker-compose=5.5.1 etcd=3.4.16 kubernetes-client=1.34.3 \
    kubernetes-helm=4.2.0 kubernetes-server=1.34.3 opentofu=1.11.5 terraform-provider-aws=6.46.0

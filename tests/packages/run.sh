#!/bin/sh
# Installs and uses the packages of `make dist`, outside the checkout.
#
#     [INTEROP_DATA=folder] [NO_SKIPS=1] sh tests/packages/run.sh DIST [arguments of pytest]
#
# It installs the tools that it can. A test whose tool or data is missing is reported as skipped.
# With NO_SKIPS=1, the run then fails.
set -eu

if [ ! -f "${1:-}/SHA256SUMS" ]; then
    echo "error: '${1:-}' has no SHA256SUMS: pass the folder that 'make dist' has filled" >&2
    exit 2
fi
# The realpath(1) of macOS has no option for a path that does not exist.
absolute() {
    case $1 in
    /*) printf '%s\n' "$1" ;;
    *) printf '%s\n' "$PWD/$1" ;;
    esac
}
DIST=$(absolute "$1")
INTEROP_DATA=${INTEROP_DATA:+$(absolute "$INTEROP_DATA")}
export DIST INTEROP_DATA
shift
CDPATH='' cd "$(dirname "$0")/../.."

has() { command -v "$1" >/dev/null; }
not_installed() { echo "warning: cannot install $1" >&2; }

missing=""
python3 -c 'import ensurepip' 2>/dev/null || missing="$missing python3-venv"
has "${CHROMIUM:-chromium}" || has google-chrome || missing="$missing chromium"
has lintian || missing="$missing lintian"
has man || missing="$missing man-db"
has npm || missing="$missing npm"
has readelf || missing="$missing binutils"
if [ -n "$missing" ] && [ "$(id -u)" = 0 ] && has apt-get; then
    echo "installing$missing"
    apt-get update --quiet=2 || true
    # shellcheck disable=SC2086 # a list of packages
    DEBIAN_FRONTEND=noninteractive apt-get install --quiet=2 --yes --no-install-recommends \
        $missing >/dev/null || not_installed "${missing# }"
fi

if [ ! -d web/ui/node_modules/playwright-core ] && has npm; then
    (cd web/ui && npm ci) || not_installed playwright-core
fi

venv=$(sh deploy/dist/venv.sh packages-venv tests/packages/requirements.txt)

# Zig links the programs of test_macho.py.
if [ "$(uname -s)" = Linux ]; then
    zig=$(sh deploy/dist/venv.sh zigbuild-venv deploy/dist/requirements.txt)
    PATH=$PATH:$zig/bin
fi

exec "$venv/bin/python" -B -m pytest tests/packages "$@"

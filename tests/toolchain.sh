#!/bin/sh
# Checks the programs without which nothing builds, and prints one sentence for each problem.
#
#     sh tests/toolchain.sh [--install] [rust] [node] [cc] [c++] [perl] [python]
#
# With --install, root gets the missing ones from apt, unless another problem would remain.
set -eu

may_install=false
if [ "$1" = --install ]; then
    shift
    [ "$(id -u)" != 0 ] || ! command -v apt-get >/dev/null || may_install=true
fi
status=0
packages=""

problem() {
    echo "error: $*" >&2
    status=1
}

# lacks WHAT PACKAGE
lacks() {
    if $may_install; then
        packages="$packages $2"
    else
        problem "$1 is missing: install it (on Debian: sudo apt-get install $2)"
    fi
}

# Prints MAJOR.MINOR from the first line that a command prints, or nothing.
version_of() {
    "$@" 2>/dev/null | sed -n '1s/^[^0-9]*\([0-9][0-9]*\.[0-9][0-9]*\).*/\1/p'
}

# at_least FOUND WANTED
at_least() {
    [ -n "$1" ] && [ $((${1%.*} * 1000 + ${1#*.})) -ge $((${2%.*} * 1000 + ${2#*.})) ]
}

check_rust() {
    # An old Cargo cannot parse the manifest, so it never gets to `rust-version`.
    wanted=$(version_of sed -n '/^rust-version = /p' Cargo.toml)
    # shellcheck disable=SC2086 # as in `cargo +stable`
    found=$(version_of ${CARGO:-cargo} --version)
    ! at_least "$found" "$wanted" || return 0

    remedy="install it from https://rustup.rs"
    ! command -v rustup >/dev/null || remedy="run \`rustup update stable && rustup default stable\`"
    problem "needle needs Rust $wanted or newer, but found ${found:-none}: $remedy"
}

# As `engines` in web/ui/package.json.
node_min=26

apt_has_recent_node() {
    apt-get update --quiet=2
    candidate=$(LC_ALL=C apt-cache policy nodejs | sed -n '/Candidate:/p')
    at_least "$(version_of echo "$candidate")" $node_min.0
}

check_node() {
    found=$(version_of node --version)
    if at_least "$found" $node_min.0; then
        command -v npm >/dev/null || lacks npm npm
    elif [ -z "$found" ] && $may_install && apt_has_recent_node; then
        lacks Node.js "nodejs npm"
    else
        problem "needle needs Node.js $node_min or newer, but found ${found:-none}:" \
            "install it from https://nodejs.org/en/download"
    fi
}

check_python() {
    found=$(version_of python3 --version)
    if [ -z "$found" ]; then
        lacks Python python3
    elif ! at_least "$found" 3.11; then
        problem "the tests need Python 3.11 or newer, but found $found:" \
            "put a newer python3 first on the PATH"
    fi
}

for program; do
    case $program in
    cc) ${CC:-cc} --version >/dev/null 2>&1 || lacks "a C compiler" build-essential ;;
    c++) ${CXX:-c++} --version >/dev/null 2>&1 || lacks "a C++ compiler" build-essential ;;
    # Only the `Configure` of OpenSSL needs it.
    perl) perl -MIPC::Cmd -e 1 2>/dev/null || lacks "Perl with IPC::Cmd" perl ;;
    *) "check_$program" ;;
    esac
done
[ $status = 0 ] && [ -n "$packages" ] || exit $status

echo "installing$packages"
apt-get update --quiet=2
# shellcheck disable=SC2086 # a list of packages
DEBIAN_FRONTEND=noninteractive apt-get install --quiet=2 --yes --no-install-recommends $packages >/dev/null
# What apt has installed may be too old.
exec sh "$0" "$@"

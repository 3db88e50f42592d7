#!/bin/sh
# Sends logs with Docker's log drivers, and from a chain of Traefik, Deno and pino.
#
#     sh tests/senders/run.sh PROGRAM [arguments of pytest]
#
# `sh tests/tools.sh interop` installs Traefik, Deno, Java, Go and the sources of Docker.
set -eu

PROGRAM=$(realpath -e -- "${1:?pass the program, as in target/debug/needle}")
shift
CDPATH='' cd "$(dirname "$0")/../.."

venv=$(sh deploy/dist/venv.sh packages-venv tests/packages/requirements.txt)
TOOLS=$(dirname "$venv")/tools

payments=$TOOLS/payments
mkdir -p "$payments"
cp -pR tests/senders/node/. "$payments"
# npm writes this file last.
[ "$payments/node_modules/.package-lock.json" -nt "$payments/package-lock.json" ] ||
    (cd "$payments" && npm ci --no-update-notifier)

# Without modules, Go reads only Debian's sources, and downloads nothing.
GO111MODULE=off GOPATH=/usr/share/gocode GOCACHE=$TOOLS/go-cache \
    go build -o "$TOOLS/log-driver" tests/senders/programs/log_driver.go

export PROGRAM TOOLS
exec "$venv/bin/python" -B -m pytest tests/senders "$@"

#!/bin/sh
# Checks this folder, and installs all of it on its machine, or nothing. See `ringmain install --help`.
set -eu
PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
if ! ringmain install --help >/dev/null 2>&1; then
  echo "$0: Ringmain is missing, or older than these files: install its current package first" >&2
  exit 1
fi
exec ringmain install "$@" -- "$(dirname "$0")"

#!/usr/bin/env bash
# conda-servers.sh: installs the servers that Debian's stable suites lack from conda-forge into the folder of servers.sh. It needs no
# root, and does nothing if the servers are there, in the versions below.
set -euo pipefail
cache=${XDG_CACHE_HOME:-$HOME/.cache}/ringmain/servers

# fetch FOLDER PACKAGE VERSION
fetch() {
  local folder=$cache/$1
  [[ $("$folder/server" --version 2>/dev/null || true) != *" v=$3 "* ]] || return 0
  if ! command -v micromamba >/dev/null 2>&1; then
    echo "conda-servers: the tests need $2 $3: link it as $folder/server, or install micromamba, which fetches it" >&2
    exit 1
  fi
  echo "conda-servers: fetching $1"
  rm -rf "$folder"
  micromamba create --yes --quiet --prefix "$folder" --override-channels --channel conda-forge "$2==$3" </dev/null
  cat >"$folder/server" <<RUN
#!/bin/sh
exec "\${0%/*}/bin/$2" "\$@"
RUN
  chmod 755 "$folder/server"
}

mkdir -p "$cache"
exec 9>"$cache/.lock"
flock 9 # another clone may be fetching them
fetch valkey-9 valkey-server 9.1.0
# Tests rely on the faults of these, which answer some commands twice, in part or not at all.
fetch redis-8.8 redis-server 8.8.0
fetch valkey-9.0 valkey-server 9.0.3

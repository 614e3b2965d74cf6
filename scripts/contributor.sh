#!/usr/bin/env bash
# contributor.sh SERVER COMMAND...: runs a command as on a contributor's machine: without root, with temporary paths as long as those of
# macOS, and with no other server in PATH than redis-8.8 or valkey-9.0 from conda-servers.sh. Valkey has only its own names there.
set -euo pipefail
server=${1:?usage: contributor.sh SERVER COMMAND...}
scripts=$(dirname "$0")
"$scripts/conda-servers.sh"

work=$(mktemp -d "$("$scripts/tmpdir.sh")/ringmain-XXXXXX")
trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
mkdir "$work/server"
ln -s "${XDG_CACHE_HOME:-$HOME/.cache}/ringmain/servers/$server/bin/${server%%-*}"-* "$work/server"

# A folder in PATH that has a server is replaced by links to its other programs.
path=$work/server
IFS=: read -ra folders <<<"$PATH"
for folder in "${folders[@]}"; do
  if compgen -G "$folder/redis-*" >/dev/null || compgen -G "$folder/valkey-*" >/dev/null; then
    links=$(mktemp -d "$work/bin-XXXXXX")
    ln -s "$folder"/* "$links"
    rm -f "$links"/redis-* "$links"/valkey-*
    folder=$links
  fi
  path+=:$folder
done

# TMPDIR has 48 bytes on macOS, where the path of a socket can have 4 fewer than here.
long=$work/T
while [ ${#long} -lt 52 ]; do long+=T; done
mkdir "$long"

# In a namespace of its own, root has no privileges, but keeps its files, such as Go's caches.
user=()
if [ "$(id -u)" -eq 0 ]; then user=(unshare --map-user=1000 --map-group=1000); fi
PATH=$path TMPDIR=$long "${user[@]}" "${@:2}"

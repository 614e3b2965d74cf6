#!/bin/sh
# redis-cli with the password and TLS of the pool's servers, as in: sudo ringmain-server-cli -h db2 -p 7001 INFO
# `ringmain install` has written this file.
set -eu
if [ ! -r /etc/ringmain/server-password ]; then
  echo "$0: only root may read the servers' password: run it with sudo" >&2
  exit 1
fi
REDISCLI_AUTH=$(cat /etc/ringmain/server-password)
export REDISCLI_AUTH
unit=/etc/systemd/system/ringmain-server@.service
if grep -q '^ExecStart=.* --tls-port %i' $unit; then set -- --tls --cacert /etc/ringmain/ca.crt "$@"; fi
server=$(sed -n 's/^ExecStart=\([^ ]*\).*/\1/p' $unit)
for client in "${server%-server}-cli" redis-cli valkey-cli; do
  if command -v "$client" >/dev/null; then exec "$client" "$@"; fi
done
echo "$0: there is no redis-cli or valkey-cli: install one" >&2
exit 1

#!/bin/sh
# Installs the files of this folder on their machine, and enables the service for the next boot. It starts and stops no service, and
# can be run again after an edit. Files that it replaces are kept as FILE.~1~, FILE.~2~ and so on.
set -eu
PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
cd "$(dirname "$0")"

fail() {
  echo "$0: $1" >&2
  exit 1
}
put() { install -C --backup=numbered "$@"; }
[ "$(id -u)" = 0 ] || fail "only root can install services: run it with sudo"
systemctl cat ringmain.service >/dev/null 2>&1 || fail "there is no ringmain.service: install Ringmain's package first"
server=$(sed -n 's/^ExecStart=\([^ ]*\).*/\1/p' ringmain-server@.service)
command -v "$server" >/dev/null || fail "there is no $server: install it, or name another program in ringmain-server@.service"
# Other secrets, or the address of another Raft member, would cut this machine off from its pool.
if [ -e /etc/ringmain/machine ] && [ "$(cat machine)" != "$(cat /etc/ringmain/machine)" ]; then
  fail "this machine is $(cat /etc/ringmain/machine), but these files are for $(cat machine): use the folder that it was installed from"
fi

for user in ringmain ringmain-server; do
  getent passwd $user >/dev/null || useradd --system --user-group --no-create-home --home-dir / --shell /usr/sbin/nologin $user
done
install -d -m 755 /etc/ringmain /etc/systemd/system/ringmain.service.d
for file in password admin-password sentinel-password server-password; do
  put -m 600 -o ringmain $file /etc/ringmain/
done
if [ -e raft.key ]; then
  put -m 600 -o ringmain raft.key /etc/ringmain/
  put -m 644 raft.crt /etc/ringmain/
fi
put -m 600 -o ringmain-server server-login.conf /etc/ringmain/
ringmain check --config config.yaml # needs the secrets in their places
put -m 644 config.yaml server.conf machine /etc/ringmain/
put -m 644 ringmain-server@.service /etc/systemd/system/
put -m 644 servers.conf /etc/systemd/system/ringmain.service.d/
systemctl daemon-reload
systemctl --quiet enable ringmain.service

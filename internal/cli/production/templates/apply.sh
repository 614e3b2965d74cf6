#!/bin/sh
# Puts the folders beside this script into effect, with ssh and sudo. It is safe to repeat.
# `ringmain generate production` rewrites this file, so set users and ports in ~/.ssh/config.
# shellcheck disable=SC2029 # variables are meant to be replaced on this side
set -eu
members="@MEMBERS@"
followers="@FOLLOWERS@"
usage="usage: $0 [--check] [--force] [--restart] [HOST...]
  --check    only check the folders on their machines
  --force    accept what ringmain install and ringmain reload would refuse
  --restart  restart the proxies in turn, for settings that a reload cannot change
  HOST       only these machines, of: $members $followers"
cd "$(dirname "$0")"

fail() {
  echo "$0: $1" >&2
  exit 1
}

# is_among WORD LIST
is_among() {
  case " $2 " in *" $1 "*) return 0 ;; esac
  return 1
}

check='' force='' restart='' named=''
for word; do
  case $word in
    --check) check=yes ;;
    --force) force=--force ;;
    --restart) restart=yes ;;
    -h | --help) echo "$usage" && exit ;;
    *)
      is_among "${word:-?}" "$members $followers" || fail "unknown argument '$word'; $usage"
      named="$named $word"
      ;;
  esac
done
hosts=''
for host in $members $followers; do
  if [ -z "$named" ] || is_among "$host" "$named"; then hosts="$hosts $host"; fi
done

work=.ringmain-apply-$$ # in the home folder on each machine
copied='' new='' installed='' reloaded='' restarted=''
trap 'for host in $copied; do ssh "$host" "sudo rm -rf $work || rm -rf $work" </dev/null || true; done' EXIT
trap 'fail "interrupted: run this again to finish"' HUP INT TERM

# on HOST COMMAND
on() { ssh "$1" "$2" </dev/null; }

# has_finding HOST KIND
has_finding() { on "$1" "sudo ringmain status --json" | grep -q "\"kind\": *\"$2\""; }

# restart_proxy HOST: returns when the next one can follow. With named hosts, others may be down, so the pool cannot become complete.
restart_proxy() {
  await='ringmain status --wait 5m --extend'
  if [ -n "$named" ]; then await="timeout 300 sh -c 'until ringmain probe ready 2>&1; do sleep 1; done'"; fi
  on "$1" "sudo systemctl restart ringmain && sudo $await >/dev/null"
}

# take_back CAUSE: gives the machines their earlier files, and fails.
take_back() {
  stuck=''
  for host in $installed; do
    is_among "$host" "$new" && continue
    echo "== $host: take back"
    on "$host" "sudo ringmain install --force $work/earlier" || stuck="$stuck $host"
  done
  # The signal also works if the earlier files have no token.
  for host in $reloaded; do on "$host" "sudo ringmain reload >/dev/null || sudo systemctl reload ringmain" || stuck="$stuck $host"; done
  for host in $restarted; do restart_proxy "$host" || stuck="$stuck $host"; done
  [ -z "$stuck" ] || fail "$1, and the change could not be taken back on$stuck. Correct the cause, and run this again."
  fail "$1, so the pool keeps its earlier files. Correct the cause, and run this again. If the advice above is --force or a restart, add --force or --restart to this command."
}

# A client or a proxy that one machine accepts must be welcome on all.
model=${members%% *}
for file in "$model"/*password "$model/step" "$model/ca.crt"; do
  for host in $members $followers; do
    other=$host/${file##*/}
    if [ -e "$file" ] && [ -e "$other" ] && [ "$(tr -cd '!-~' <"$file")" != "$(tr -cd '!-~' <"$other")" ]; then
      fail "$file and $other differ: give all machines the same file. Nothing has changed."
    fi
  done
done

for host in $hosts; do
  echo "== $host: check"
  [ -d "$host" ] || fail "the folder $host is missing: put it back, or name the other hosts. Nothing has changed."
  on "$host" "mkdir -m 700 $work $work/$host" || fail "cannot reach $host. To go on without it, name the other hosts. Nothing has changed."
  copied="$copied $host"
  (cd "$host" && tar -chf - .) | ssh "$host" "cd $work/$host && tar -xf -"
  on "$host" "sudo ringmain install --help >/dev/null" || fail "$host needs Ringmain's current package, and sudo without a password. Nothing has changed."
  on "$host" "cd $work && sudo ringmain install --check $force $host" || fail "$host refuses its folder. Nothing has changed."
  # Until its first restart, a new machine runs with the package's file.
  answer=$(on "$host" "sudo sh -c 'ls /etc/ringmain/machine /var/lib/ringmain-server/[0-9]* >/dev/null 2>&1 || echo is-new'")
  case $answer in *is-new*) new="$new $host" ;; esac
done

# pools_of HOST: prints the section pools, without comments, spaces and quotes. A typo has been named by now.
pools_of() { sed -n '/^pools:/,/^[a-z]/{/^ /p;}' "$1/config.yaml" | sed 's/ #.*//' | tr -d " \r\"'" | grep . | sort; }
for host in $members $followers; do
  if [ -z "$force" ] && [ -d "$host" ] && [ -d "$model" ] && [ "$(pools_of "$model")" != "$(pools_of "$host")" ]; then
    fail "$model/config.yaml and $host/config.yaml differ in their pools: make the same edit for all machines, or add --force. Nothing has changed."
  fi
done
[ -z "$check" ] || exit 0

# All new servers run before the first proxy looks for them.
for host in $hosts; do
  echo "== $host: install"
  on "$host" "cd $work && sudo ringmain install --save earlier $force $host" || take_back "the installation on $host has failed"
  installed="$installed $host"
  verb=start
  if is_among "$host" "$new"; then verb=restart; fi
  on "$host" "sudo systemctl $verb ringmain" || take_back "Ringmain does not start on $host (see journalctl -u ringmain there)"
done

for host in $hosts; do
  is_among "$host" "$new" && continue
  if [ -n "$restart" ]; then
    echo "== $host: restart"
    restarted="$host $restarted"
    restart_proxy "$host" || take_back "$host has not come back (see journalctl -u ringmain there)"
    continue
  fi
  echo "== $host: reload"
  reloaded="$reloaded $host"
  on "$host" "sudo ringmain reload $force" && continue
  # Keys only move once all members have accepted the files.
  if is_among "$host" "$members"; then
    if has_finding "$host" reload_refused; then take_back "$host refuses the reload"; fi
    if has_finding "$host" unconfirmed; then take_back "the change would harm applications"; fi
  fi
  fail "the files are installed, but the change is not complete on $host. Correct the cause, and run this again. If the advice above is --force, add that to this command."
done

for host in $hosts; do
  echo "== $host: status"
  if [ -n "$named" ]; then
    on "$host" "sudo ringmain status" || true # the other machines may be down
  else
    on "$host" "sudo ringmain status --wait 5m --extend" || fail "the files are in effect, but the pool is not complete yet."
  fi
  break
done

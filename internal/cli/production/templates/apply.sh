#!/bin/sh
# Puts the folders beside this script into effect, with ssh and sudo. It is safe to repeat.
# `ringmain generate production` rewrites this file, so set users and ports in ~/.ssh/config.
# shellcheck disable=SC2029 # variables are meant to be replaced on this side
set -eu
members="@MEMBERS@"
followers="@FOLLOWERS@"
usage="usage: $0 [--check] [--force] [--restart] [--pause-quorum] [HOST...]
  --check         only check the folders on their machines
  --force         accept what ringmain install and ringmain reload would refuse
  --restart       restart the proxies in turn, for settings that a reload cannot change
  --pause-quorum  accept that all locks pause, as for a shorter max_ttl
  HOST            only these machines, of: $members $followers"
cd "$(dirname "$0")"
# On macOS and BSD, ranges of characters would follow the locale, and tar would add a file for each one's attributes.
export LC_ALL=C COPYFILE_DISABLE=1

fail() {
  echo "$0: $1" >&2
  exit 1
}

# is_among WORD LIST
is_among() {
  case " $2 " in *" $1 "*) return 0 ;; esac
  return 1
}

check='' force='' restart='' pause='' named=''
for word; do
  case $word in
    --check) check=yes ;;
    --force) force=--force ;;
    --restart) restart=yes ;;
    --pause-quorum) pause=--pause-quorum ;;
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
copied='' new='' installed='' reloaded='' restarted='' with_quorum='' quorum_was_used=''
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
  [ -d "$host" ] || fail "the folder $host is missing: put it back (see \"If the folder is lost\" in docs/machines.md), or name the other hosts. Nothing has changed."
  on "$host" "mkdir -m 700 $work $work/$host" || fail "cannot reach $host. To go on without it, name the other hosts. Nothing has changed."
  copied="$copied $host"
  (cd "$host" && tar -chf - .) | ssh "$host" "cd $work/$host && tar -xf -"
  on "$host" "sudo ringmain install --help >/dev/null" || fail "$host needs Ringmain's current package, and sudo without a password. Nothing has changed."
  if [ -e "$host/generated-quorum" ]; then
    with_quorum="$with_quorum $host"
    on "$host" "sudo ringmain install --help | grep -q await-quorum" || fail "$host needs Ringmain's current package. Nothing has changed."
    answer=$(on "$host" "sudo sh -c 'test -e /etc/ringmain/quorum-initialised || echo no-record'")
    case $answer in *no-record*) ;; *) quorum_was_used=yes ;; esac
  fi
  on "$host" "cd $work && sudo ringmain install --check $force $pause $host" || fail "$host refuses its folder. Nothing has changed."
  # Until its first restart, a new machine runs with the package's file.
  answer=$(on "$host" "sudo sh -c 'ls /etc/ringmain/machine /var/lib/ringmain-server/[0-9]* >/dev/null 2>&1 || echo is-new'")
  case $answer in *is-new*) new="$new $host" ;; esac
done

# section_of HOST NAME: prints a section, without comments, spaces and quotes. A typo has been named by now.
section_of() {
  order='sort'
  if is_among "$2" "locks counters"; then order='cat'; fi # the first matching pattern applies
  sed -n "/^$2:/,/^[a-z]/{/^[ -]/p;/^$2:/p;}" "$1/config.yaml" | sed 's/ #.*//' | tr -d " \r\"'" | grep . | $order
}
for section in pools databases ${with_quorum:+quorums locks counters}; do
  for host in $members $followers; do
    if [ -z "$force" ] && [ -d "$host" ] && [ -d "$model" ] && [ "$(section_of "$model" "$section")" != "$(section_of "$host" "$section")" ]; then
      fail "$model/config.yaml and $host/config.yaml differ in their $section: make the same edit for all machines, or add --force. Nothing has changed."
    fi
  done
done

# Wiped servers and reinstalled machines look new. So a quorum is only new if the generator says so, and no machine remembers it.
quorum_is_new=''
if [ -n "$with_quorum" ] && [ -e .new-quorum ] && [ -z "$quorum_was_used" ]; then
  quorum_is_new=yes
  for host in $members $followers; do
    is_among "$host" "$hosts" ||
      fail "a new quorum needs all machines: name none. If it is in use already, delete $PWD/.new-quorum. Nothing has changed."
  done
fi
if [ -n "$check" ]; then
  echo "All machines accept their folders. Nothing has changed."
  exit 0
fi

# All new servers run before the first proxy looks for them.
for host in $hosts; do
  echo "== $host: install"
  on "$host" "cd $work && sudo ringmain install --save earlier $force $pause $host" || take_back "the installation on $host has failed"
  installed="$installed $host"
  verb=start
  if is_among "$host" "$new"; then verb=restart; fi
  on "$host" "sudo systemctl $verb ringmain" || take_back "Ringmain does not start on $host (see journalctl -u ringmain there)"
done

if [ -n "$quorum_is_new" ]; then
  echo "== $model: initialise the quorum"
  note=$(cat .new-quorum)
  rm -f .new-quorum || take_back "this folder cannot record that the quorum is initialised"
  if ! on "$model" "sudo ringmain install --init-quorum"; then
    # The record precedes all changes of the servers, so without it, they are still new.
    if on "$model" "sudo test ! -e /etc/ringmain/quorum-initialised"; then echo "$note" >.new-quorum; fi
    take_back "the quorum could not be initialised"
  fi
elif [ -n "$quorum_was_used" ]; then
  rm -f .new-quorum || true # of a copy from before that; the machines' records overrule it
fi
for host in $with_quorum; do
  echo "== $host: quorum"
  on "$host" "sudo ringmain install --await-quorum" && continue
  [ -z "$force" ] || break
  # After a change that pauses, the servers refuse the running proxies. Otherwise the files stay, because ringmain quorum init needs them.
  [ -z "$pause" ] || take_back "$host cannot use the quorum"
  fail "the files are installed, but no proxy was reloaded, because $host cannot use the quorum. Correct the cause, and run this again. To go on without locks and counters, add --force."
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
  for _ in 1 2 3 4 5; do # members take a moment to compare new passwords
    has_finding "$host" passwords_differ || break
    sleep 1
  done
  if [ -n "$named" ]; then
    on "$host" "sudo ringmain status" || true # the other machines may be down
  else
    on "$host" "sudo ringmain status --wait 5m --extend" || fail "the files are in effect, but the pool is not complete yet."
  fi
  break
done

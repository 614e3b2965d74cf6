#!/usr/bin/env bash
# capture.sh RELEASE COMMIT: runs a release against real servers, and saves what it stores in RELEASE.tar.gz. See README.md.
set -euo pipefail
release=${1:?usage: capture.sh RELEASE COMMIT}
commit=${2:?usage: capture.sh RELEASE COMMIT}
here=$(cd "$(dirname "$0")" && pwd)
root=${here%/integration/testdata/stored}
program=$root/tmp/releases/$commit
work=${TMPDIR:-/tmp}/ringmain-stored/$release

# The namespaces provide free ports and a neutral host name, and end all processes with the script.
if [ $$ != 1 ]; then
  "$root/scripts/build-release.sh" "$commit" "$program"
  exec unshare --map-root-user --net --uts --pid --fork --kill-child "$0" "$@"
fi
hostname fixture
ip link set lo up

# since RELEASE: succeeds if the captured release is that one or later.
since() { printf '%s\n' "$1" "$release" | sort --check=quiet --version-sort; }

# await COMMAND...: repeats a command until it succeeds.
await() {
  local end=$((SECONDS + 90))
  until "$@" >await.log 2>&1; do
    if ((SECONDS > end)); then
      echo "capture: in $PWD, this keeps failing: $*" | cat - await.log >&2
      exit 1
    fi
    sleep 0.5
  done
}

# prints PATTERN COMMAND...: succeeds if the command's output matches.
prints() { grep -E -- "$1" <<<"$("${@:2}" 2>&1 | tee /dev/stderr)"; }

# A scene has 20 ports from $base on: servers 0 to 9, listeners from 10, admin addresses from 13, and Raft from 16.
at() { echo "127.0.0.1:$((base + $1))"; }
cli() { redis-cli -e -p $((base + $1)) "${@:2}"; }
client() { cli 10 "$@"; }
ringmain() { (cd "proxies/$((base + 10))" && "$program" "$@" --config config.yaml); }

# node NAME SERVER [REPLICA]: prints an element of nodes.
node() { echo "{name: $1, address: '$(at "$2")'${3:+, replicas: [\"$(at "$3")\"]}}"; }

# start_servers dump|aof SERVER...
start_servers() {
  local n options=()
  [ "$1" = dump ] || options=(--appendonly yes --appendfsync always)
  for n in "${@:2}"; do
    mkdir -p "servers/$((base + n))"
    redis-server --port $((base + n)) --bind 127.0.0.1 --dir "servers/$((base + n))" --save '' --repl-diskless-sync-delay 0 "${options[@]}" >>servers.log &
    await prints PONG cli "$n" PING
    cli "$n" INFO server | sed -n 's/^run_id:\(\w*\).*/\1/p' >"servers/$((base + n))/run_id"
  done
}

# stop_servers SERVER...: also notes their markers and plans.
stop_servers() {
  local n database
  for n in "$@"; do
    for database in 0 15; do
      cli "$n" -n $database GET __ringmain:marker | sed -n "s/^./$scene marker &/p"
      cli "$n" -n $database GET __ringmain:plan | sed -n "s/^\w* \w* \w* /$scene plan /p"
    done >>texts.log
    if [ -d "servers/$((base + n))/appendonlydir" ]; then
      rm -f "servers/$((base + n))/dump.rdb"
    else
      cli "$n" SAVE
    fi
  done
  for n in "$@"; do cli "$n" SHUTDOWN NOSAVE NOW; done
}

# configure PROXY LINE...: writes the file of proxy 0, 1 or 2.
configure() {
  local dir=proxies/$((base + 10 + $1))
  mkdir -p "$dir"
  echo a-token >"$dir/token"
  printf '%s\n' "listeners: [{address: '$(at $((10 + $1)))'}]" "admin: {address: '$(at $((13 + $1)))', token_file: token}" "loops: 1" "${@:2}" >"$dir/config.yaml"
}

# pool SETTING...: prints the pool main, with timeouts that a busy machine does not reach. $rate limits its moves.
pool() {
  printf '%s\n' pools: "  main:"
  printf '    %s\n' "$@" "timeouts: {request: 10s, connect: 10s}" "health: {interval: 500ms, timeout: 10s}"
  if since 0.3.0; then echo "    moves: {${rate:+rate: $rate, }max_pause: 3s}"; fi
}

# quorum SERVER...: prints a quorum with its patterns.
quorum() {
  echo "quorums: {safe: {nodes: ['$(at "$1")', '$(at "$2")', '$(at "$3")'], node_timeout: 400ms}}"
  echo "locks: [{keys: 'lock:*', quorum: safe, max_ttl: 1s, min_ttl: 10ms, node_timeout_factor: 0.25}]"
  echo "counters: [{keys: 'counter:*', quorum: safe}]"
}

# configure_raft LINE...: writes the files of three members.
configure_raft() {
  local n
  for n in 0 1 2; do
    configure $n "topology: {store: raft, raft: {address: '$(at $((16 + n)))', members: ['$(at 16)', '$(at 17)', '$(at 18)'], data: raft}}" "$@"
  done
}

start_proxies() {
  local dir
  proxies=()
  for dir in proxies/*/; do
    env -C "$dir" "$program" --config config.yaml >>"$dir/proxy.log" 2>&1 &
    proxies+=($!)
  done
  await prints PONG client PING
}

# stop_proxies SIGNAL
stop_proxies() {
  kill "-$1" "${proxies[@]}"
  wait "${proxies[@]}" 2>/dev/null || true
}

# write_keys PREFIX [DATABASE]: gives each key the value PREFIX:KEY. The tests know these keys.
write_keys() {
  local key
  for key in {cache,key}:{1..20}; do echo "SET $key $1:$key"; done | client -n "${2:-0}" | tee /dev/stderr | grep -c '^OK$' | grep -qx 40
}

fill() {
  await write_keys value
  await client HSET hash field value
  await client SET expiring value EXAT 7258118400 # in 2200
}

# lock: takes a lock, and notes its fencing number.
lock() { client RINGMAIN.LOCK lock:a token PX 1000 | tr '\n' ' ' | sed -n 's/^1 \([0-9]*\) .*/\1/p' | grep . >fence && client RINGMAIN.UNLOCK lock:a token; }

count_and_lock() {
  await client SET counter:a 4711
  for _ in 1 2 3; do await lock; done
  if since 0.7.0; then await client -n 1 SET counter:a 815; fi
}

is_copying() { cli "$1" KEYS '*' | grep -E '^(cache|key):'; }

scene_cache() {
  start_servers dump 0 1 2
  configure 0 "$sole" "$databases" "$(pool "on_node_down: reroute" "nodes: [$(node a 0), $(node b 1), $(node c 2)]")"
  start_proxies
  fill
  if since 0.7.0; then await write_keys other 1; fi
  stop_proxies TERM
  stop_servers 0 1 2
}

scene_durable() {
  start_servers dump 0 1 2 3
  configure 0 "$sole" "$(pool "managed: true" "nodes: [$(node a 0 2), $(node b 1 3)]")"
  start_proxies
  await prints 'in_sync.*in_sync' eval 'ringmain servers main | tr "\n" " "'
  fill
  if since 0.6.0; then ringmain backup - >/dev/null; fi # for its record
  stop_proxies TERM
  stop_servers 0 1 2 3
}

scene_move() {
  start_servers dump 0 1 2
  configure 0 "$sole" "$(pool "managed: true" "$spread" "nodes: [$(node a 0), $(node b 1)]")"
  start_proxies
  await write_keys old
  configure 0 "$sole" "$(rate=1 pool "managed: true" "$spread" "nodes: [$(node a 0), $(node b 1), $(node c 2)]")"
  kill -HUP "${proxies[@]}"
  interrupt_move
}

scene_fleet_move() {
  start_servers dump 0 1 2
  configure_raft "$(rate=1 pool "managed: true" "nodes: [$(node a 0), $(node b 1)]")"
  start_proxies
  await write_keys old
  ringmain servers main add c "$(at 2)" --yes &
  interrupt_move
}

# interrupt_move: outdates the first copies on server 2, and kills the proxies.
interrupt_move() {
  await is_copying 2
  fill
  curl -s "http://$(at 13)/api/pools" | grep '"phase":"copying"'
  stop_proxies KILL
  sed -i 's/rate: 1, //' proxies/*/config.yaml
  stop_servers 0 1 2
}

# add_and_drain: adds node d past the files, and drains node c.
add_and_drain() {
  await ringmain servers main add d "$(at 3)" --yes
  await prints '^0$' eval 'ringmain servers main --json | grep -cE "\"cleaning\": ?true"'
  "$@"
  await ringmain drain main/c
}

scene_fleet() {
  local mode="on_node_down: reroute" replica=
  if since 0.3.0; then mode="managed: true"; fi
  if since 0.4.0; then replica=4; fi
  start_servers dump 0 1 2 3 $replica
  configure 0 "topology: {store: raft, raft: {address: '$(at 16)', members: ['$(at 16)'], data: raft}}" \
    "$(pool "$mode" "$spread" "nodes: [$(node a 0 $replica), $(node b 1), $(node c 2)]")"
  start_proxies
  await write_keys old
  if since 0.4.0; then await prints in_sync ringmain servers main; fi
  add_and_drain fill
  stop_servers 3
  await prints '"name":"d".*"down":' cli 0 -n "$(since 0.3.0 && echo 0 || echo 15)" GET __ringmain:plan
  stop_proxies TERM
  stop_servers 0 1 2 $replica
}

scene_sidecars() {
  start_servers dump 0 1 2 3 4
  start_servers aof 5 6 7
  configure 0 "topology: {store: quorum, quorum: safe}" "$databases" "$(quorum 5 6 7)" \
    "$(pool "on_node_down: reroute" "nodes: [$(node a 0), $(node b 1), $(node c 2), $(node e 4)]")"
  ringmain quorum init safe --at-once
  start_proxies
  await write_keys old
  count_and_lock
  add_and_drain await write_keys old
  stop_servers 3
  fill
  if since 0.7.0; then await write_keys other 1; fi
  stop_proxies TERM
  stop_servers 0 1 2 4 5 6 7
}

# Server 3 takes the place of server 2, and is repaired. Then server 1 misses the last changes.
scene_quorum() {
  start_servers aof 0 1 2 3
  configure 0 "$databases" "$(quorum 0 1 2)" "pools: {main: {embedded: 1}}"
  ringmain quorum init safe --at-once
  start_proxies
  await client SET counter:a 1
  await client SET counter:early 42
  stop_proxies TERM
  cp proxies/*/config.yaml old.yaml
  configure 0 "$databases" "$(quorum 0 1 3)" "pools: {main: {embedded: 1}}"
  ringmain quorum change safe --from ../../old.yaml || ! since 0.2.0 # 0.1.0 objects to the empty server, but goes on
  stop_servers 2
  rm -r old.yaml "servers/$((base + 2))"
  start_proxies
  await prints 1 cli 3 EXISTS __ringmain:quorum
  await prints 0 cli 3 EXISTS __ringmain:quarantine __ringmain:mending
  stop_servers 1
  count_and_lock
  stop_proxies TERM
  stop_servers 0 3
}

# Both servers of a node have started without their volumes.
scene_history() {
  local dir
  start_servers aof 0 1
  configure 0 "$sole" "$(pool "managed: true" "nodes: [$(node a 0 1)]")"
  start_proxies
  await prints in_sync ringmain servers main
  ringmain status --wait 1m
  fill
  kill -STOP "${proxies[@]}"
  stop_servers 0 1
  for dir in servers/*; do mv "$dir/appendonlydir" "$dir/volume"; done
  start_servers aof 0 1
  kill -CONT "${proxies[@]}"
  await prints connected_slaves:1 eval 'cli 0 INFO; cli 1 INFO'
  await prints in_sync ringmain servers main
  ringmain status --wait 5s || true # it warns of the emptied node
  stop_proxies TERM
  stop_servers 0 1
}

scene_backup() {
  start_servers dump 0 1
  start_servers aof 5 6 7
  configure 0 "$sole" "$databases" "$(quorum 5 6 7)" "$(pool "managed: true" "$spread" "nodes: [$(node a 0), $(node b 1)]")"
  ringmain quorum init safe --at-once
  start_proxies
  fill
  count_and_lock
  ringmain backup ../../folder
  if since 0.6.0; then ringmain backup - >archive.tar; fi
  if since 0.7.0; then ringmain backup ../../counters --only-counters; fi
  stop_proxies TERM
  stop_servers 0 1 5 6 7
  rm -r proxies servers
}

scene_generated() { "$program" generate production db1 db2 db3 --spread cache: --out production; }

# capture: plays $scene in its folder. The file base comes last, so another run repeats only the scenes that have failed.
capture() {
  echo "$release: $scene"
  rm -rf "$scene"
  mkdir "$scene"
  cd "$scene"
  "scene_$scene" >scene.log
  echo $base >base
  cd ..
}

sole="topology: {sole_proxy: true}" spread='' databases=''
if since 0.5.0; then spread="spread: ['cache:']"; fi
if since 0.7.0; then databases="databases: [0, 1]"; fi

mkdir -p "$work"
cd "$work"
# Neighbouring releases get other ports, so that their tests can run at once. No other test takes ports from 10000 to 11099.
IFS=. read -r _ minor _ <<<"$release"
base=$((10000 + minor % 6 * 180))
scenes=()
for row in cache:0.1.0 quorum:0.1.0 fleet:0.2.0 sidecars:0.2.0 move:0.3.0 fleet_move:0.3.0 durable:0.4.0 backup:0.5.0 history:0.6.0 generated:0.5.0; do
  scene=${row%:*}
  if since "${row#*:}"; then
    scenes+=("$scene")
    [ -e "$scene/base" ] || capture
  fi
  base=$((base + 20))
done
sort -u ./*/texts.log >texts
tar -c --owner=0 --group=0 --numeric-owner --sort=name --exclude='*.log' texts "${scenes[@]}" | gzip -9n >"$here/$release.tar.gz"
rm -r "$work"

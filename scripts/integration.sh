#!/usr/bin/env bash
# integration.sh [PATTERN [BUILD FLAGS]]: runs the tests of package integration, or those whose names match PATTERN. Each
# test has a process of its own, so that it sees only its own goroutines, files and memory. Tests mostly wait, so JOBS of
# them run at a time. Other settings are as for go test: TESTTIMEOUT, RINGMAIN_REDIS, RINGMAIN_ALL, RINGMAIN_TORTURE.
# A folder in tmp/logs gets the logs of failed tests, the file times, and the file passed, which lists the tests that have passed
# without a skip. EXCEPT names such files of earlier runs, whose tests are left out.
set -euo pipefail
cd "$(dirname "$0")/.."
pattern=${1:-.}
shift || true
go=${GO:-go}
TMPDIR=$(scripts/tmpdir.sh)
export TMPDIR

# The programs stay in tmp/bin, so that go links them again only after a change.
build=integration$(printf %s "$*" | tr -cs '[:alnum:]' -)
export tests=$PWD/tmp/bin/$build.test RINGMAIN_PROGRAM=$PWD/tmp/bin/ringmain GORACE="atexit_sleep_ms=0 ${GORACE:-}"
cgo=${CGO_ENABLED:-}
if [[ " $* " == *" -race "* ]]; then cgo=1; fi
CGO_ENABLED=$cgo "$go" test -vet=off -c -o "$tests" "$@" ./integration
"$go" build -o "$RINGMAIN_PROGRAM" .
if [ -n "${RINGMAIN_ALL:-}${RINGMAIN_TORTURE:-}" ]; then
  export RINGMAIN_CLIENTS=$PWD/tmp/bin/clients
  "$go" build -C lab -o "$RINGMAIN_CLIENTS" ./clients
fi

export run=$build${RINGMAIN_ALL:+-all}${RINGMAIN_REDIS:+-${RINGMAIN_REDIS##*/}}
export logs=$PWD/tmp/logs/$run
rm -rf "$logs"
mkdir -p "$logs"
trap 'rm -f "$logs"/*.ok' EXIT

# These tests run fleets under load. Several at once would starve each other until their permits expire, so they take turns.
fleets='^Test(NothingStaleIsRead(ThroughAFleet|WhileTheListOfServersChanges)|ReleasedFleet|FleetTakesItsList|NewMembersReplace|EveryChangeKeepsAllKeysOfAFleet)'
fleets+='|^Test(ReplicatedNodeLosesNothingIn|ClientsGoOnAcrossAFailover|TenMinutesOfFaults|SentinelClients(GoOn|ComeTo))'

# one TEST [FLAGS]: runs a test. The name of its log says whether it has failed. Its CPU time includes that of its servers.
# shellcheck disable=SC2317 # xargs calls it
one() {
  local result=ok times TIMEFORMAT='%1R %2U %2S'
  times=$({ time "$tests" -test.run "^$1\$" -test.v -test.timeout "${TESTTIMEOUT:-10m}" "${@:2}" >"$logs/$1" 2>&1; } 2>&1) || result=failed
  mv "$logs/$1" "$logs/$1.$result"
  awk -v test="$1 $run" 'END { printf "%s %.1f %s\n", $1, $2 + $3, test }' <<<"$times" >>"$logs/times"
  if [ $result = ok ] && ! grep -q '^ *--- SKIP' "$logs/$1.ok"; then echo "$1" >>"$logs/passed"; fi
}
export -f one

cd integration
names=$("$tests" -test.list "$pattern")
for passed in ${EXCEPT:-}; do
  names=$(grep -vxFf "../$passed" <<<"$names" || true)
done
if [ -z "$names" ]; then
  echo "integration: no test matches $pattern" >&2
  exit 1
fi
SECONDS=0
# shellcheck disable=SC2016 # the inner shell expands $1
{ grep -Ev "$fleets" <<<"$names" || true; } | xargs -r -n 1 -P "${JOBS:-5}" bash -c 'one "$1"' one &
for name in $names; do
  if [[ $name =~ $fleets ]]; then one "$name" -test.parallel 1; fi
done
wait $!

what="ringmain/integration${*:+ $*}${RINGMAIN_REDIS:+, on $RINGMAIN_REDIS}"
if ! compgen -G "$logs/*.failed" >/dev/null; then
  awk -v what="$what" -v seconds=$SECONDS '/^--- PASS/ { passed++ } /^ *--- SKIP/ { left++ }
    END { printf "ok  \t%s\t%ds: %d tests passed, %d tests and subtests are left to a later tier\n", what, seconds, passed, left
      if (!passed) print "To run them, set RINGMAIN_ALL=1 or RINGMAIN_TORTURE=1." }' "$logs"/*.ok
  exit 0
fi
cat "$logs"/*.failed
echo "FAIL	$what: these tests failed, and their logs are in tmp/logs/$run:" # once more without the servers' logs, which can be long
# A test's last messages say why it has failed. The lines that begin with === tell whose messages follow.
awk 'FNR == 1 { race = 0 }
  /^=== / { test = $3 }
  /^ *--- FAIL/ { print; for (n = count[$3] - 2; n <= count[$3]; n++) printf "%s", message[$3, n]; next }
  /^panic: / { print; next }
  /^    [a-z0-9_]+\.go:[0-9]+: / { room = /: log of / ? 0 : 12; if (room) count[test]++ }
  /^[^ ]/ || /^ *--- / { room = 0 }
  room-- > 0 { message[test, count[test]] = message[test, count[test]] substr($0, 1, 400) "\n" }
  /^WARNING: DATA RACE/ { race = 25 }
  race-- > 0 { print }' "$logs"/*.failed
exit 1

#!/usr/bin/env bash
# integration.sh [PATTERN [BUILD FLAGS]]: runs the tests of package integration, or those whose names match PATTERN. Each
# test has a process of its own, so that it sees only its own goroutines, files and memory. Tests mostly wait, so JOBS of
# them run at a time. Other settings are as for go test: TESTTIMEOUT, RINGMAIN_REDIS, RINGMAIN_ALL, RINGMAIN_TORTURE.
set -euo pipefail
cd "$(dirname "$0")/.."
pattern=${1:-.}
shift || true
go=${GO:-go}
logs=$(mktemp -d)
trap 'rm -rf "$logs"' EXIT

cgo=${CGO_ENABLED:-}
if [[ " $* " == *" -race "* ]]; then cgo=1; fi
CGO_ENABLED=$cgo "$go" test -vet=off -c -o "$logs/tests" "$@" ./integration
"$go" build -o "$logs/ringmain" .
export logs RINGMAIN_PROGRAM=$logs/ringmain GORACE="atexit_sleep_ms=0 ${GORACE:-}"

# These tests run fleets under load. Several at once would starve each other until their permits expire, so they take turns.
fleets='^Test(NothingStaleIsRead(ThroughAFleet|WhileTheListOfServersChanges)|ReleasedFleet|FleetTakesItsList|NewMembersReplace|EveryChangeKeepsAllKeysOfAFleet)'
fleets+='|^Test(ReplicatedNodeLosesNothingIn|ClientsGoOnAcrossAFailover|TenMinutesOfFaults)'

# one TEST [FLAGS]: runs a test. The name of its log says whether it has failed.
# shellcheck disable=SC2317 # xargs calls it
one() {
  if "$logs/tests" -test.run "^$1\$" -test.v -test.timeout "${TESTTIMEOUT:-10m}" "${@:2}" >"$logs/$1" 2>&1; then
    mv "$logs/$1" "$logs/$1.ok"
  else
    mv "$logs/$1" "$logs/$1.failed"
  fi
}
export -f one

cd integration
names=$("$logs/tests" -test.list "$pattern")
if [ -z "$names" ]; then
  echo "integration: no test matches $pattern" >&2
  exit 1
fi
SECONDS=0
# shellcheck disable=SC2016 # the inner shell expands $1
{ grep -Ev "$fleets" <<<"$names" || true; } | xargs -r -n 1 -P "${JOBS:-4}" bash -c 'one "$1"' one &
for name in $names; do
  if [[ $name =~ $fleets ]]; then one "$name" -test.parallel 1; fi
done
wait $!

what="ringmain/integration${*:+ $*}${RINGMAIN_REDIS:+, on $RINGMAIN_REDIS}"
if ! compgen -G "$logs/*.failed" >/dev/null; then
  awk -v what="$what" -v seconds=$SECONDS '/^--- PASS/ { passed++ } /^ *--- SKIP/ { left++ }
    END { printf "ok  \t%s\t%ds: %d tests passed, %d tests and subtests are left to a later tier\n", what, seconds, passed, left }' "$logs"/*.ok
  exit 0
fi
cat "$logs"/*.failed
echo "FAIL	$what: these tests failed:" # once more without the servers' logs, which can be long
awk 'FNR == 1 { shown = race = 0 }
  /^ *--- FAIL/ || /^panic: / { print; next }
  /^ +[a-z0-9_]+\.go:[0-9]+: / { show = !/: log of / && shown++ < 12 }
  /^ / && show && !/^ *--- / { print substr($0, 1, 400) }
  /^[^ ]/ { show = 0 }
  /^WARNING: DATA RACE/ { race = 25 }
  race-- > 0 { print }' "$logs"/*.failed
exit 1

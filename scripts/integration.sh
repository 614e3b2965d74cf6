#!/usr/bin/env bash
# integration.sh [+LABEL|-LABEL]... [PATTERN]: runs the tests of package integration: all, or those with and without some labels or areas
# (see internal/testkit/tier/list) whose names match PATTERN. It builds first, then runs the tests that need no quiet, and then the others.
# Each test has a process of its own, so that it sees only its own goroutines, files and memory. Tests mostly wait, so several run at a time.
#
#   BUILD   plain, race, foreign or shipped for all tests. By default, it is plain, and race for tests with that need after `make test`.
#   JOBS    How many tests run at a time.
#   BUSY    How many busy loops run beside the tests. A test that skips then counts as failed.
#
# Other settings are as for go test: TESTTIMEOUT, RINGMAIN_REDIS and the variables of package tier. A folder in tmp/logs gets the logs of
# failed tests, the time of each test, and the costs of those that have passed.
set -euo pipefail
cd "$(dirname "$0")/.."
filters=() pattern=.
for argument in "$@"; do
  case $argument in
    [+-]*) filters+=("$argument") ;;
    *) pattern=$argument ;;
  esac
done
tier=${RINGMAIN_TORTURE:+torture}
tier=${tier:-${RINGMAIN_RELEASE:+release}}
tier=${tier:-${RINGMAIN_ALL:+all}}
TMPDIR=$(scripts/tmpdir.sh)
export TMPDIR bin=$PWD/tmp/bin

# Each line of the plan has a test's build, its name, its labels and its package.
plan=$("${GO:-go}" run ./internal/testkit/tier/list ./integration ${filters[@]+"${filters[@]}"} |
  awk -v pattern="$pattern" -v build="${BUILD:-}" -v tier="$tier" '
    $1 ~ pattern { print (build ? build : tier && / Race/ ? "race" : "plain"), $0 }')
if [ -z "$plan" ]; then
  echo "integration: no test matches $*" >&2
  exit 1
fi
# shellcheck disable=SC2046 # each build is a word
scripts/build-tests.sh $(awk '{ print $1 } $1 == "race" { print "plain" }' <<<"$plan" | sort -u) ${tier:+others}
if [ -n "$tier" ]; then export RINGMAIN_CLIENTS=$bin/clients; fi

run=integration${tier:+-$tier}${BUILD:+-$BUILD}${RINGMAIN_REDIS:+-${RINGMAIN_REDIS##*/}}
run+=$(printf %s ${filters[@]+"${filters[@]}"})
export run logs=$PWD/tmp/logs/$run
rm -rf "$logs"
mkdir -p "$logs"
loops=()
trap 'rm -f "$logs"/*.ok; [ ${#loops[@]} = 0 ] || kill "${loops[@]}"' EXIT

# one BUILD TEST [LABEL]...: runs a test or subtest. The name of its log says whether it has failed. Its CPU time includes that of its servers.
# shellcheck disable=SC2317 # xargs calls it
one() {
  local log=$logs/${2//\//-} result=ok flags=() times report TIMEFORMAT='%1R %2U %2S'
  # Tests kill proxies and discard their output, so each process writes its reports of races to a file.
  export RINGMAIN_PROGRAM=$bin/$1/ringmain RINGMAIN_NEEDS=${*:3} GORACE="atexit_sleep_ms=0 log_path='$log.race' ${GORACE:-}"
  export RINGMAIN_OPERATOR=$bin/${1/race/plain}/ringmain
  if [[ $RINGMAIN_NEEDS == *Turn* ]]; then flags=(-test.parallel 1); fi
  times=$({ time "$bin/$1/integration.test" -test.run "^${2//\//\$/^}\$" -test.v -test.timeout "${TESTTIMEOUT:-10m}" \
    ${flags[@]+"${flags[@]}"} >"$log" 2>&1; } 2>&1) || result=failed
  if [ "${BUSY:-0}" != 0 ] && grep -q '^ *--- SKIP' "$log"; then
    result=failed
    echo "--- FAIL: $2: it has skipped something, so it may not have run its fleet" >>"$log"
  fi
  for report in "$log".race.*; do
    [ -e "$report" ] || continue
    result=failed
    { echo "--- FAIL: $2: process ${report##*.} has a data race" && cat "$report" && rm "$report"; } >>"$log"
  done
  mv "$log" "$log.$result"
  awk -v test="$2 $run" 'END { printf "%s %.1f %s\n", $1, $2 + $3, test }' <<<"$times" >>"$logs/times"
  # A test costs its share of two processors, or of its lane if that is more.
  if [ -n "${RINGMAIN_ALL:-}" ] && grep -qsF -- "--- PASS: $2 (" "$log.ok"; then
    awk -v test="$2" -v jobs="$LANE_JOBS" 'END { cpu = ($2 + $3) / 2; lane = $1 / jobs; print (cpu > lane ? cpu : lane), test }' <<<"$times" >>"$logs/costs"
  fi
}
export -f one

# lane JOBS CONDITION: runs the tests whose lines in the plan meet a condition of awk.
lane() {
  # shellcheck disable=SC2016 # the inner shell expands $@
  awk "$2" <<<"$plan" | LANE_JOBS=$1 xargs -r -L 1 -P "$1" bash -c 'one "$@"' one
}

cd integration
SECONDS=0
for ((n = 0; n < ${BUSY:-0}; n++)); do
  while kill -0 $$ 2>/dev/null; do :; done & # so it also ends if this script is killed
  loops+=($!)
done
lane "${JOBS:-5}" '!/ Quiet/'
lane "${JOBS:-4}" '/ Quiet/ && !/ Turn/'
lane "${JOBS:-1}" '/ Turn/' # beside the others, a fleet under load can miss its permits

what="ringmain/integration${*:+ $*}${BUILD:+, $BUILD}${RINGMAIN_REDIS:+, on $RINGMAIN_REDIS}"
if ! compgen -G "$logs/*.failed" >/dev/null; then
  printf 'ok  \t%s\t%ds: %d tests passed\n' "$what" $SECONDS "$(cat "$logs"/*.ok | grep -c '^--- PASS')"
  ../scripts/skipped.sh "$logs"/*.ok
  if [ -n "${RINGMAIN_ALL:-}" ] && [[ $run == *+Gate* ]]; then cut -d ' ' -f 2- <<<"$plan" | ../scripts/listed.sh "$run"; fi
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

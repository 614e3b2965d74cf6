#!/usr/bin/env bash
# units.sh NAME ARGUMENTS...: runs go test with the arguments in the current folder. It prints a line for each package, the output
# of failed tests, and the reasons for skips.
# The folder tmp/logs/NAME gets the time of each test, the costs of those that have passed, and after a failure the whole output.
set -euo pipefail
name=${1:?usage: units.sh NAME ARGUMENTS...}
logs=$(cd "$(dirname "$0")/.." && pwd)/tmp/logs/$name
rm -rf "$logs"
mkdir -p "$logs"
TMPDIR=$("$(dirname "$0")/tmpdir.sh")
export TMPDIR GORACE="atexit_sleep_ms=0 ${GORACE:-}"

# The output of a test is kept in text, until the test passes or its package ends.
# shellcheck disable=SC2016 # this is for awk
summary='
  /^=== (RUN|PAUSE|CONT|NAME) / { test = $3; sub("/.*", "", test); next }
  /^--- / { test = $3; seconds[test] = substr($4, 2) + 0 }
  /^--- (PASS|SKIP)/ { delete text[test]; test = "" }
  /^ *--- (PASS|SKIP)/ || /^\? .*no test files/ || /^(PASS|FAIL)$/ { next }
  /^(ok  |FAIL)\t/ {
    for (test in text) { if ($1 == "FAIL") printf "%s", text[test]; delete text[test] }
    for (test in seconds) { printf "%.1f - %s %s\n", seconds[test], test, $2 >times; delete seconds[test] }
    print
    fflush()
    test = ""
    next
  }
  { text[test] = text[test] $0 "\n" }
  END { for (test in text) printf "%s", text[test] }'

# A test costs its time, or that of its direct subtests if that is more, as with parallel ones. Its overhead is split among them.
# shellcheck disable=SC2016 # this is for awk
costs='
  /^--- PASS/ { own[$3] = substr($4, 2) + 0 }
  /^    --- PASS/ { test = $3; sub("/.*", "", test); parent[$3] = test; count[test]++; sum[test] += part[$3] = substr($4, 2) + 0 }
  END {
    for (test in own) { rest[test] = own[test] > sum[test] ? own[test] - sum[test] : 0; print sum[test] + rest[test], test }
    for (name in part) print part[name] + rest[parent[name]] / count[parent[name]], name
  }'

if ! "${GO:-go}" test -v -vet=off -timeout "${TESTTIMEOUT:-40m}" "${@:2}" | tee "$logs/output" | awk -v times="$logs/times" "$summary"; then
  echo "FAIL	the whole output is in tmp/logs/$name/output"
  exit 1
fi
"$(dirname "$0")/skipped.sh" "$logs/output"
if [ -n "${RINGMAIN_ALL:-}" ]; then awk "$costs" "$logs/output" >"$logs/costs"; fi
rm "$logs/output"

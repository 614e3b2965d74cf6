#!/usr/bin/env bash
# chosen.sh NAME PACKAGE... [+LABEL|-LABEL]... [-- FLAG...]: is units.sh for the tests with and without some labels or areas (see
# internal/testkit/tier/list). The flags are for go test. It is no error if no test matches.
set -euo pipefail
scripts=$(dirname "$0")
name=${1:?usage: chosen.sh NAME PACKAGE... [+LABEL|-LABEL]... [-- FLAG...]}
shift
choice=()
while [ $# -gt 0 ] && [ "$1" != -- ]; do
  choice+=("$1")
  shift
done

module=$(sed -n 's/^module //p' "$scripts/../go.mod")
# The race detector needs cgo, for which the list would compile all packages once more.
plan=$(CGO_ENABLED=0 "${GO:-go}" run "$module/internal/testkit/tier/list" "${choice[@]}")
if [ -z "$plan" ]; then
  echo "$name: no test is chosen"
  exit 0
fi
# Whole tests share one group, because go test compiles each alternative outside parentheses again for every subtest. One argument has room
# for 128 KiB, which is about 2,000 names.
pattern=$(awk '
  sub("/", "$/^", $1) { subtests = subtests "|^" $1 "$"; next }
  { tests = tests "|" $1 }
  END { print "^(" substr(tests, 2) ")$" subtests }' <<<"$plan")
# go test would also compile and link the packages in which nothing is chosen.
read -ra packages <<<"$(awk '!seen[$NF]++ { printf "%s ", $NF }' <<<"$plan")"
"$scripts/units.sh" "$name" -count=1 -run "$pattern" "${@:2}" "${packages[@]}"
if [ -n "${RINGMAIN_ALL:-}" ] && [[ " ${choice[*]} " == *" +Gate "* ]]; then "$scripts/listed.sh" "$name" <<<"$plan"; fi

#!/usr/bin/env bash
# lab.sh [+NEED|-NEED]...: runs the tests of the lab, or those with and without some needs (see package tier). They run one at a time,
# with the program that `make build` makes.
set -euo pipefail
cd "$(dirname "$0")/.."
scripts/build-tests.sh shipped
export RINGMAIN_PROGRAM=$PWD/tmp/bin/shipped/ringmain
export TMPDIR=${TMPDIR:-/tmp} # the layers of containers need a disk

cd lab
names=$("${GO:-go}" run ringmain/internal/testkit/tier/list ./... "$@" | cut -d ' ' -f 1 | paste -s -d '|')
if [ -z "$names" ]; then
  echo "lab: no test matches $*" >&2
  exit 1
fi
# The tests' programs stay in tmp/bin, so that a later stage links nothing beside tests that need quiet.
../scripts/units.sh "lab$(printf %s "$@")" -o "$PWD/../tmp/bin/lab/" -count=1 -p 1 -run "^($names)\$" ./...

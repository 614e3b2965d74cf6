#!/usr/bin/env bash
# lab.sh [+LABEL|-LABEL]...: runs the tests of the lab, or those with and without some labels or areas (see internal/testkit/tier/list).
# They run one at a time, with the program that `make build` makes.
set -euo pipefail
cd "$(dirname "$0")/.."
scripts/build-tests.sh shipped
export RINGMAIN_PROGRAM=$PWD/tmp/bin/shipped/ringmain
export TMPDIR=${TMPDIR:-/tmp} # the layers of containers need a disk

cd lab
# The tests' programs stay in tmp/bin, so that a later stage links nothing beside tests that need quiet.
../scripts/chosen.sh "lab$(printf %s "$@")" ./... "$@" -- -o "$PWD/../tmp/bin/lab/" -p 1

#!/usr/bin/env bash
# listed.sh NAME: fails if a test of the gate's list has not passed in the run whose logs are in tmp/logs/NAME. go test says nothing of a
# subtest that does not exist, and a test that skips guards nothing. Standard input has the tests of the run, with their labels.
set -euo pipefail
cd "$(dirname "$0")/.."
awk -v costs="tmp/logs/${1:?usage: listed.sh NAME}/costs" '
  BEGIN { while ((getline <costs) > 0) passed[$2] }
  / Listed/ && !($1 in passed) {
    print "--- FAIL: " $1 " was skipped, or does not exist: correct or remove its row in .ci/gate.txt"
    status = 1
  }
  END { exit status }'

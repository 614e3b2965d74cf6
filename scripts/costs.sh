#!/usr/bin/env bash
# costs.sh [PATTERN]: prints the costs of the tests that have passed in the runs in tmp/logs, beside those that .ci/gate.txt records. It
# shows the tests of that list, or those whose names match PATTERN. Only runs with RINGMAIN_ALL count, and repetitions add up.
# A test has outgrown its row if it costs over twice its share of the total.
set -euo pipefail
cd "$(dirname "$0")/.."
shopt -s nullglob
awk -v pattern="${1:-}" '
  FILENAME == ".ci/gate.txt" { if ($2 ~ /^Test/) recorded[$2] = $1; next }
  pattern ? $2 ~ pattern : $2 in recorded { measured[$2] += $1 }
  END {
    print "measured recorded"
    fflush()
    for (test in measured) {
      sum += measured[test] = measured[test] < 1 ? 1 : int(measured[test] + 0.5)
      recordedSum += recorded[test]
    }
    for (test in measured) {
      hasGrown = recorded[test] && measured[test] > 5 + 2 * recorded[test] * sum / recordedSum
      printf "%8d %8s  %s%s\n", measured[test], recorded[test], test, (hasGrown ? ": has outgrown its row" : "") | "sort -n"
    }
    close("sort -n")
    printf "%8d %8d  in all\n", sum, recordedSum
  }' .ci/gate.txt tmp/logs/*/costs

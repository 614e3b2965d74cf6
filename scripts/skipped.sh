#!/usr/bin/env bash
# skipped.sh FILE...: prints why tests and subtests were skipped, and how many, from the output of go test -v.
set -euo pipefail

# The reason is a test's last message. The lines that begin with === tell whose messages follow.
awk '/^=== / { test = $3 }
  /^ +[a-z0-9_]+\.go:[0-9]+: / { sub(/^[^:]*:[0-9]+: /, ""); message[test] = $0 }
  /^ *--- SKIP/ { count[message[$3]]++ }
  END { for (reason in count) printf "skip\t%4d  %s\n", count[reason], reason }' "$@" | sort -k 2,2rn -k 3

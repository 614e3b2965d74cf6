#!/usr/bin/env bash
# tmpdir.sh: prints the folder for the temporary files of tests. That is TMPDIR if it is set, and otherwise memory if possible: on a
# busy disk, one fsync can outlast the fixed timeouts of Raft and of quorums. The tests need room there, and run programs from it.
set -euo pipefail
memory=/dev/shm
least_kib=$((2 << 20))

if [ -z "${TMPDIR:-}" ] && [ -w $memory ] && ! grep -qs " $memory .*noexec" /proc/mounts &&
  [ "$(df -Pk $memory | awk 'NR == 2 { print $4 }')" -ge $least_kib ]; then
  echo $memory
else
  echo "${TMPDIR:-/tmp}"
fi

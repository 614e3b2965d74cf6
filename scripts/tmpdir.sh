#!/usr/bin/env bash
# tmpdir.sh: prints the folder for the temporary files of tests. That is TMPDIR if it is set, and otherwise memory if possible: on a
# busy disk, one fsync can outlast the fixed timeouts of Raft and of quorums. The tests need room there, and run programs from it.
#
# With RINGMAIN_STARVED, the folder must be on a disk instead.
set -euo pipefail
memory=/dev/shm
least_kib=$((2 << 20))

if [ -n "${RINGMAIN_STARVED:-}" ]; then
  folder=${TMPDIR:-/var/tmp}
  kind=$(stat -f -c %T "$folder")
  if [[ $kind == tmpfs || $kind == ramfs ]]; then
    echo "tmpdir: $folder is in memory ($kind), but these tests need real syncs: set TMPDIR to a folder on a disk" >&2
    exit 1
  fi
  echo "$folder"
elif [ -z "${TMPDIR:-}" ] && [ -w $memory ] && ! grep -qs " $memory .*noexec" /proc/mounts &&
  [ "$(df -Pk $memory | awk 'NR == 2 { print $4 }')" -ge $least_kib ]; then
  echo $memory
else
  echo "${TMPDIR:-/tmp}"
fi

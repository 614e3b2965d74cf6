#!/usr/bin/env bash
# build-release.sh COMMIT FILE: builds the program of an earlier release into FILE, an absolute path, unless FILE exists. Tests of
# upgrades call it, several at a time.
set -euo pipefail
commit=${1:?usage: build-release.sh COMMIT FILE}
program=${2:?usage: build-release.sh COMMIT FILE}
cd "$(dirname "$0")/.."

mkdir -p "${program%/*}"
exec 9>"$program.lock"
flock 9
[ ! -x "$program" ] || exit 0
if ! git cat-file -e "$commit^{commit}" 2>/dev/null; then
  echo "build-release: this clone lacks the commit $commit: run git fetch --unshallow" >&2
  exit 1
fi
source=$(mktemp -d)
trap 'rm -rf "$source"' EXIT
git archive "$commit" | tar -x -C "$source"
module=$(sed -n 's/^module //p' "$source/go.mod")
# Without optimisation, the release's own packages compile in half the time. Its libraries come from the build cache.
CGO_ENABLED=0 "${GO:-go}" build -C "$source" -pgo=off -buildvcs=false "-gcflags=$module/...=-dwarf=false -N -l" -o "$program.new" .
mv "$program.new" "$program"

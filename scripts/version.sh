#!/usr/bin/env bash
# version.sh [time]: prints the version of this tree, or the time of its commit in Unix seconds. The version is VERSION
# if it is set. Before the release in internal/app/version.go has its tag, it is that number with the commit's time and
# hash, such as 0.8.0-20260102150405-1fcad0e12345. Then it is the last tag and the commits since, such as 0.8.0-5-g1fcad0e.
# Archives made by git have the same data in scripts/revision. Without any of them, it is 0.8.0-dev, and the time is 0.
set -euo pipefail
cd "$(dirname "$0")/.."

time=0 hash='' described='' dirty=''
if [ -e .git ] && git rev-parse --verify -q HEAD >/dev/null 2>&1; then
  time=$(git log -1 --format=%ct)
  hash=$(git rev-parse HEAD)
  described=$(git describe --tags --match 'v[0-9]*' 2>/dev/null || true)
  [ -z "$(git status --porcelain --untracked-files=no)" ] || dirty=-dirty
elif [ -e scripts/revision ] && ! grep -q Format scripts/revision; then
  read -r time hash described <scripts/revision || true
fi

if [ "${1:-}" = time ]; then
  echo "${SOURCE_DATE_EPOCH:-$time}"
  exit 0
fi
release=$(sed -n 's/^const release = "\(.*\)"$/\1/p' internal/app/version.go)
tagged=${described%%-*}
if [ "$(printf '%s\n' "v$release" "$tagged" | sort -V | head -n 1)" != "v$release" ]; then
  described='' # the tag of an earlier release
fi
version=${VERSION:-}
if [ -z "$version" ] && [ -n "$described" ]; then
  version=${described#v}$dirty
elif [ -z "$version" ] && [ -n "$hash" ]; then
  date=$(date -u -d "@$time" +%Y%m%d%H%M%S 2>/dev/null || date -u -r "$time" +%Y%m%d%H%M%S) # GNU, or else BSD
  version=$release-$date-${hash:0:12}$dirty
fi
version=${version:-$release-dev}
if ! [[ $version =~ ^[0-9A-Za-z][0-9A-Za-z.+_-]*$ ]]; then
  echo "version: \"$version\" is invalid: use only letters, digits and . + _ -" >&2
  exit 1
fi
echo "$version"

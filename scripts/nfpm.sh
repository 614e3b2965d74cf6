#!/usr/bin/env bash
# nfpm.sh: prints the path of nFPM, which makes the .deb and .rpm packages. The first call builds it into the user's cache folder.
set -euo pipefail
version=v2.48.0
cache=${XDG_CACHE_HOME:-$HOME/.cache}/ringmain
program=$cache/nfpm-$version

if [ ! -x "$program" ]; then
  echo "nfpm: building $version" >&2
  mkdir -p "$cache"
  tmp=$(mktemp -d "$program.XXXXXX") # another clone may be building it, too
  trap 'rm -rf "$tmp"' EXIT
  GOOS='' GOARCH='' CGO_ENABLED=0 GOBIN=$tmp ${GO:-go} install -trimpath "github.com/goreleaser/nfpm/v2/cmd/nfpm@$version"
  mv "$tmp/nfpm" "$program"
fi
echo "$program"

#!/usr/bin/env bash
# tool.sh NAME: prints the path of a program that packaging needs. The first call builds it into the user's cache folder.
set -euo pipefail
name=${1:-}
case $name in
  nfpm) package=github.com/goreleaser/nfpm/v2/cmd/nfpm version=v2.48.0 ;;
  go-licenses) package=github.com/google/go-licenses/v2 version=v2.0.1 ;;
  *)
    echo "usage: tool.sh nfpm|go-licenses" >&2
    exit 2
    ;;
esac
cache=${XDG_CACHE_HOME:-$HOME/.cache}/ringmain
program=$cache/$name-$version

if [ ! -x "$program" ]; then
  echo "$name: building $version" >&2
  mkdir -p "$cache"
  tmp=$(mktemp -d "$program.XXXXXX") # another clone may be building it, too
  trap 'rm -rf "$tmp"' EXIT
  GOOS='' GOARCH='' CGO_ENABLED=0 GOBIN=$tmp ${GO:-go} install -trimpath "$package@$version"
  mv "$tmp/$name" "$program"
fi
echo "$program"

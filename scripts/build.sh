#!/usr/bin/env bash
# build.sh FILE: builds the static program into FILE. Builds with the same sources, version and Go release are
# identical. VERSION, GOOS and GOARCH set the version and the platform.
set -euo pipefail
out=${1:?usage: build.sh FILE}
[[ $out == /* ]] || out=$PWD/$out
cd "$(dirname "$0")/.."
version=$(scripts/version.sh)
CGO_ENABLED=0 ${GO:-go} build -trimpath -buildvcs=false \
  -ldflags "-s -w -buildid= -X ringmain/internal/app.Version=$version" -o "$out" .

#!/usr/bin/env bash
# build.sh FILE: builds the static program into FILE. Builds with the same sources, version and Go release are
# identical. VERSION, GOOS and GOARCH set the version and the platform.
set -euo pipefail
out=${1:?usage: build.sh FILE}
[[ $out == /* ]] || out=$PWD/$out
cd "$(dirname "$0")/.."
version=$(scripts/version.sh)
module=$(sed -n 's/^module //p' go.mod)
# Commands for real servers do not pass through these packages. Without inlining, they take less room.
small=()
for packages in net/http google.golang.org/protobuf go.yaml.in github.com/{alicebob,gdamore/tcell,hashicorp,prometheus,redis/go-redis} \
  "$module"/internal/{admin,cli,demo,kube}; do
  small+=("-gcflags=$packages/...=-l")
done
CGO_ENABLED=0 ${GO:-go} build -trimpath -buildvcs=false "${small[@]}" \
  -ldflags "-s -w -buildid= -X $module/internal/app.Version=$version" -o "$out" .

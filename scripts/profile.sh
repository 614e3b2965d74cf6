#!/usr/bin/env bash
# profile.sh: renews default.pgo, the CPU profile that the Go compiler uses to optimise Ringmain. An outdated profile
# costs a little speed and nothing else, so a new one is only useful after large changes of the code for ordinary commands.
set -euo pipefail
cd "$(dirname "$0")/.."
go=${GO:-go}
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT
mkdir "$tmp/profiles"
CGO_ENABLED=0 $go build -pgo=off -trimpath -buildvcs=false -tags profile -o "$tmp/ringmain" .
RINGMAIN_PROFILE=$tmp/profiles $go run -C lab ./bench -ab -pairs 9 -slice 1s -out "$tmp" "$tmp/ringmain" "$tmp/ringmain" >/dev/null
CGO_ENABLED=0 $go test -trimpath ./proxy -run '^$' -bench SessionInCluster -benchtime 20s -cpuprofile "$tmp/profiles/cluster" -o "$tmp/proxy.test" >/dev/null
find "$tmp/profiles" -empty -delete # of processes that ended early
$go tool pprof -proto -output default.pgo "$tmp"/profiles/* >/dev/null
ls -l default.pgo

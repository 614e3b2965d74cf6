#!/usr/bin/env bash
# area.sh AREA: runs the unit tests, simulations, integration tests and tests of the lab that belong to an area. It goes on after a failure.
set -euo pipefail
cd "$(dirname "$0")/.."
area=${1:?name an area, as in make test-area AREA=quorums: internal/testkit/tier/list/areas.go has all}
go=${GO:-go}
list=$(sed -n 's/^module //p' go.mod)/internal/testkit/tier/list

integration=$("$go" run "$list" ./integration "+$area")
lab=$("$go" run -C lab "$list" ./... "+$area")
mapfile -t packages < <("$go" list ./... | grep -v /integration)

status=0
scripts/chosen.sh "units+$area" "${packages[@]}" "+$area" || status=1
if [ -n "$integration" ]; then BUILD=${BUILD:-plain} scripts/integration.sh "+$area" || status=1; fi
if [ -n "$lab" ]; then scripts/lab.sh "+$area" || status=1; fi
exit $status

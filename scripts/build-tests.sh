#!/usr/bin/env bash
# build-tests.sh BUILD...: builds the integration tests and the program that they start into tmp/bin/BUILD. The files stay there, so
# that Go links them again only after a change. It would always link the shipped program, so BUILT names builds that are known to be current.
#
#   plain    With the flags in GOFLAGS
#   race     With the race detector
#   foreign  With the event loop for other systems than Linux
#   shipped  The program as `make build` makes it, and plain tests
#   others   What the tests of later tiers start besides: the last release, and the program with Go's client libraries
set -euo pipefail
cd "$(dirname "$0")/.."
go=${GO:-go}

# build FOLDER [FLAG]...
build() {
  "$go" test -vet=off -c -o "$1/integration.test" "${@:2}" ./integration
  "$go" build -o "$1/ringmain" "${@:2}" .
}

for name in "$@"; do
  [[ " ${BUILT:-} " != *" $name "* ]] || continue
  dir=$PWD/tmp/bin/$name
  case $name in
    plain) build "$dir" ;;
    race) CGO_ENABLED=1 build "$dir" -race ;;
    foreign) build "$dir" -tags foreign ;;
    shipped)
      "$go" test -vet=off -c -o "$dir/integration.test" ./integration
      GOFLAGS='' GOGC=400 scripts/build.sh "$dir/ringmain" # the same program, with fewer collections in the compiler
      ;;
    others)
      "$go" build -C lab -o "$PWD/tmp/bin/clients" ./clients
      sed -n 's/^[[:space:]]*release[0-9]* *= "\(.*\)"$/\1/p' integration/releases_kit_test.go | while read -r commit; do
        scripts/build-release.sh "$commit" "$PWD/tmp/releases/$commit"
      done
      ;;
    *)
      echo "build-tests: there is no build '$name': use plain, race, foreign, shipped or others" >&2
      exit 2
      ;;
  esac
done

#!/usr/bin/env bash
# licences.sh: prints the licences and notices of Go and of all modules that the program links for GOOS and GOARCH. It fails if a
# module has no recognised licence, or one like the GPL. The result stays in the user's cache folder until the linked packages change.
set -euo pipefail
cd "$(dirname "$0")/.."
GOROOT=$(${GO:-go} env GOROOT)
# go-licenses runs the go in PATH, and tells the standard library by GOROOT.
export GOROOT PATH=$GOROOT/bin:$PATH CGO_ENABLED=0 GOFLAGS="${GOFLAGS:-} -buildvcs=false" LC_ALL=C

fail() {
  echo "licences: $1" >&2
  exit 1
}

tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT
# Each line is PACKAGE MODULE VERSION, and "=> REPLACEMENT" if go.mod has one.
# shellcheck disable=SC2016 # $ is for Go's template
go list -deps -f '{{with .Module}}{{if not .Main}}{{$.ImportPath}} {{.}}{{end}}{{end}}' . >"$tmp/packages"
go_version=$(go env GOVERSION)
key=$({ echo "$go_version" && cat "$tmp/packages" scripts/licences.sh scripts/tool.sh; } | { sha256sum 2>/dev/null || shasum -a 256; })
cached=${XDG_CACHE_HOME:-$HOME/.cache}/ringmain/licences/${key%% *}
if [ -s "$cached" ] && ! grep -q '=>' "$tmp/packages"; then # a folder can change
  cat "$cached"
  exit 0
fi

# Unlike `report`, these commands of go-licenses need no network.
tool=$(scripts/tool.sh go-licenses)
ours=$(go list -m)
if ! { "$tool" check . --ignore "$ours" --disallowed_types forbidden,restricted,unknown &&
  "$tool" save . --ignore "$ours" --save_path "$tmp/saved"; } >"$tmp/log" 2>&1; then
  grep -v -e 'contains non-Go code' -e '^/' "$tmp/log" >&2 || true
  fail "go-licenses cannot accept the licence of each linked module: remove the module that it names above"
fi

# go-licenses saves by import path. Each file belongs to the module with the longest matching path.
mkdir -p "$tmp/saved"
cut -d' ' -f2- "$tmp/packages" | sort -u >"$tmp/modules"
(cd "$tmp/saved" && find . -type f) | cut -c3- | sort | awk '
  NR == FNR { linked[$1]; next }
  { module = $0; while (!(module in linked) && sub("/[^/]*$", "", module)) {}; print module, $0 }' "$tmp/modules" - >"$tmp/files"

legal() { grep -iE '/((UN)?LICEN[SC]E|COPYING|COPYRIGHT|NOTICE|PATENTS)[^/]*$' | grep -v '\.go$' || true; }

# section HEADING SOURCE: prints the files that standard input names, but each text only once.
section() {
  local file name sum seen=''
  printf '\n=== %s\nSource: %s\n' "$1" "$2"
  while IFS= read -r file; do
    sum=$(cksum <"$file")
    [[ $seen != *"<$sum>"* ]] || continue
    seen+="<$sum>"
    name=${file#"$tmp/saved/"}
    printf '\n--- %s\n\n' "${name/#\/*\//}"
    cat "$file"
  done
  [ -n "$seen" ] || fail "found no licence of $1"
}

{
  echo "Ringmain contains the following software. Each part is under its own licence, and its source code is available as stated."
  # Some distributions keep Go's licence beside GOROOT.
  { find "$GOROOT/" -maxdepth 1 ! -type d | legal | sort | grep . || find "$GOROOT/.." -maxdepth 1 ! -type d | legal | sort; } |
    section "Go $go_version" https://go.dev/dl/
  while read -r module version replacement; do
    source="https://pkg.go.dev/$module@$version, or run: go mod download $module@$version"
    if [ -n "$replacement" ]; then source=${replacement#=> }; fi
    saved=$(awk -v module="$module" -v dir="$tmp/saved" '$1 == module { sub("^[^ ]* ", ""); print dir "/" $0 }' "$tmp/files")
    # Of a module under the MPL, go-licenses saves all the source, which need only be named here. Of others, it saves just one licence.
    if grep -q '\.go$' <<<"$saved"; then saved=$(legal <<<"$saved"); fi
    { find "$(go list -m -f '{{.Dir}}' "$module")" -maxdepth 1 -type f | legal | sort && echo "$saved"; } | sed '/^$/d' |
      section "$module $version" "$source"
  done <"$tmp/modules"
} >"$tmp/text"
mkdir -p "${cached%/*}"
cp "$tmp/text" "$cached.$$"
mv "$cached.$$" "$cached"
cat "$cached"

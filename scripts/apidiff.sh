#!/usr/bin/env bash
# apidiff.sh: fails if a package that is offered as a library has changed incompatibly since the last release.
set -euo pipefail
cd "$(dirname "$0")/.."
release=f58220e2 # 0.8.0
libraries=(resp router health)
apidiff=$PWD/tmp/bin/apidiff # from scripts/deps.sh lint

if ! git cat-file -e "$release^{commit}" 2>/dev/null; then
  echo "apidiff: this clone lacks the release $release: run git fetch --unshallow" >&2
  exit 1
fi
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT
mkdir "$tmp/release"
git archive "$release" go.mod go.sum internal "${libraries[@]}" | tar -x -C "$tmp/release"

# The release may have had another module path, which apidiff would take for a change of each imported type.
module=$(sed -n 's/^module //p' go.mod)
earlier=$(sed -n 's/^module //p' "$tmp/release/go.mod")
if [ "$earlier" != "$module" ]; then
  "${GO:-go}" -C "$tmp/release" mod edit -module "$module"
  find "$tmp/release" -name '*.go' -exec sed -i.old "s|\"$earlier/|\"$module/|" {} +
fi

status=0
for library in "${libraries[@]}"; do
  (cd "$tmp/release" && "$apidiff" -w "$tmp/$library.api" "$module/$library")
  changes=$("$apidiff" -incompatible "$tmp/$library.api" "$module/$library")
  if [ -n "$changes" ]; then
    printf 'apidiff: programs that use %s of %s would break:\n%s\n' "$library" "$release" "$changes" >&2
    status=1
  fi
done
exit $status

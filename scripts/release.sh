#!/usr/bin/env bash
# release.sh STEP TAG: runs one step of a release. Each step can be repeated, also after a failure.
#
#   check    Checks that the tree is clean and at TAG, and that the sources, the chart and the changelog agree with it. All steps do this.
#   build    Builds the archives, packages, images and the chart into dist/, with SHA256SUMS
#   push     Pushes or replaces one image for all architectures, and the chart. It moves the tag latest if TAG is the highest release.
#   publish  Pushes, and publishes the files of dist/ as a release on GitHub. It never changes a published release.
#
# GitHub Actions sets the first four variables. `scripts/deps.sh release` installs the programs.
#
#   GITHUB_SERVER_URL   The repository's server, with https://
#   GITHUB_REPOSITORY   OWNER/NAME
#   GITHUB_API_URL      The server's API, for publish
#   GITHUB_ACTOR        The user of the token
#   GITHUB_TOKEN        May write packages and releases. Without it, push uses the present logins of buildah and Helm.
#   REGISTRY            HOST[:PORT], if it is not the server's own
set -euo pipefail
cd "$(dirname "$0")/.."

fail() {
  echo "release: $1" >&2
  exit 1
}

need() { # need VARIABLE...
  local name
  for name; do
    [ -n "${!name:-}" ] || fail "$name is not set: see the top of scripts/release.sh"
  done
}

# is_highest: succeeds unless the tag is a prerelease, or a fix for an earlier release.
is_highest() {
  [ "$(git tag --list 'v*' | grep -E '^v[0-9]+\.[0-9]+\.[0-9]+$' | sort -V | tail -n 1)" = "$tag" ]
}

check() {
  local number source heading
  [[ $tag =~ ^v([0-9]+\.[0-9]+\.[0-9]+)(-(alpha|beta|rc)\.[0-9]+)?$ ]] || fail "the tag must look like v1.2.3 or v1.2.3-rc.1"
  number=${BASH_REMATCH[1]} prerelease=${BASH_REMATCH[2]} version=${tag#v}
  commit=$(git rev-parse --quiet --verify "refs/tags/$tag^{commit}") || fail "this clone lacks the tag $tag: create or fetch it"
  [ "$commit" = "$(git rev-parse HEAD)" ] || fail "the tree is not at $tag: check it out, or if it is not pushed yet, move it with git tag -f $tag"
  [ -z "$(git status --porcelain)" ] || fail "the tree differs from $tag: commit or remove what git status shows"
  source=$(sed -n 's/^const release = "\(.*\)"$/\1/p' internal/app/version.go)
  [ "$source" = "$number" ] || fail "internal/app/version.go has $source, but the tag is $tag: correct one of them"
  [ "$(grep -cxF -e "version: $number" -e "appVersion: \"$number\"" deploy/helm/ringmain/Chart.yaml)" = 2 ] ||
    fail "deploy/helm/ringmain/Chart.yaml differs from $tag: set version and appVersion to $number"
  heading=$(grep -m 1 '^## ' CHANGELOG.md || true)
  [[ $heading == "## $number" || -n $prerelease && $heading == "## $number (in progress)" ]] ||
    fail "CHANGELOG.md begins with \"$heading\": for $tag, write \"## $number\""
}

# locate: derives all addresses from the repository.
locate() {
  need GITHUB_SERVER_URL GITHUB_REPOSITORY
  [[ $GITHUB_REPOSITORY =~ ^[A-Za-z0-9_.-]+/[A-Za-z0-9_.-]+$ ]] || fail "GITHUB_REPOSITORY must be OWNER/NAME"
  [[ $GITHUB_SERVER_URL =~ ^https://([a-z0-9.:-]+)/?$ ]] || fail "GITHUB_SERVER_URL must be https://HOST"
  local server=${BASH_REMATCH[1]}
  registry=containers.$server # GitHub Enterprise
  if [ "$server" = github.com ]; then registry=ghcr.io; fi
  registry=${REGISTRY:-$registry}
  [[ $registry =~ ^[a-z0-9.-]+(:[0-9]+)?$ ]] || fail "REGISTRY must be HOST or HOST:PORT"
  home=https://$server/$GITHUB_REPOSITORY
  image=$registry/$(tr '[:upper:]' '[:lower:]' <<<"$GITHUB_REPOSITORY")
  chart=dist/ringmain-$version.tgz
  scripts/kubernetes.sh helm
  PATH=${XDG_CACHE_HOME:-$HOME/.cache}/ringmain/kubernetes/bin:$PATH
}

build() {
  local file
  VERSION=$version IMAGE=$image:$version SOURCE_URL=$home scripts/packages.sh dist >/dev/null
  # GitHub would rename the packages of a prerelease, and so break SHA256SUMS.
  for file in dist/*~*; do
    [ ! -e "$file" ] || mv "$file" "${file//\~/.}"
  done

  cp -rL deploy/helm/ringmain "$tmp/chart"
  cp LICENSE "$tmp/chart"
  sed -i -e "s|^# \`make image\` builds this image.*|# The image of this release.|" \
    -e "/^image:/,/^[a-z]/ { s|^  repository: .*|  repository: $image|; s|^  tag: .*|  tag: \"$version\"|; }" "$tmp/chart/values.yaml"
  printf 'sources: [%s]\nannotations: {commit: "%s"}\n' "$home" "$commit" >>"$tmp/chart/Chart.yaml"
  helm package "$tmp/chart" --version "$version" --app-version "$version" --destination dist >/dev/null
  (cd dist && sha256sum ringmain[-_]* >SHA256SUMS)
  check_dist
  ls -sh1 dist
}

# check_dist: refuses files that are damaged, or were built from another commit or for another address.
check_dist() {
  local again="run scripts/release.sh build $tag"
  [ -f "$chart" ] || fail "$chart is missing: $again"
  (cd dist && sha256sum --check --quiet --strict SHA256SUMS >&2) || fail "dist/ differs from its SHA256SUMS: $again"
  [[ $(helm show chart "$chart") == *"$commit"* ]] || fail "dist/ is from another commit: $again"
  [[ $(helm show values "$chart") == *$'\n'"  repository: $image"$'\n'"  tag: \"$version\""* ]] || fail "$chart does not use $image:$version: $again"
  compgen -G "dist/ringmain-$version-image-*.tar" >/dev/null || fail "dist/ has no image: without FORMATS and PLATFORMS, $again"
}

push() {
  local archive buildah=(buildah --root "$tmp/store" --runroot "$tmp/run" --storage-driver vfs)
  if [ -n "${GITHUB_TOKEN:-}" ]; then
    need GITHUB_ACTOR
    export REGISTRY_AUTH_FILE=$tmp/buildah.json HELM_REGISTRY_CONFIG=$tmp/helm.json
    "${buildah[@]}" login --username "$GITHUB_ACTOR" --password-stdin "$registry" <<<"$GITHUB_TOKEN" >/dev/null
    cp "$REGISTRY_AUTH_FILE" "$HELM_REGISTRY_CONFIG"
  fi
  "${buildah[@]}" manifest create release >/dev/null
  for archive in dist/ringmain-"$version"-image-*.tar; do
    "${buildah[@]}" manifest add release "docker-archive:$PWD/$archive" >/dev/null
  done
  # Docker's format, because OCI's has no health check.
  "${buildah[@]}" manifest push --quiet --all --format v2s2 release "docker://$image:$version"
  echo "pushed $image:$version"
  helm push "$chart" "oci://$image/charts"
  if is_highest; then
    "${buildah[@]}" manifest push --quiet --all --format v2s2 release "docker://$image:latest"
    echo "pushed $image:latest"
  fi
}

# api METHOD URL [FLAG...]: prints the reply. The token stays out of the list of processes.
api() {
  curl --silent --show-error --fail-with-body --connect-timeout 30 --max-time 900 --output "$tmp/reply" --request "$1" \
    --header @<(printf 'Authorization: Bearer %s\n' "$GITHUB_TOKEN") --header 'Accept: application/vnd.github+json' "${@:3}" "$2" ||
    fail "$1 $2 failed: $(head -c 500 "$tmp/reply" 2>/dev/null). Repeat this step when the cause is gone."
  cat "$tmp/reply"
  : >"$tmp/reply"
}

# notes: prints the addresses, and the changelog's top section with links that work outside the repository.
notes() {
  printf '%s\n' "Image: \`$image:$version\`" '' "Chart: \`helm install ringmain oci://$image/charts/ringmain --version $version\`"
  awk '/^## / { sections++; next } sections == 1' CHANGELOG.md | sed -E "s|\]\(([^):]+)\)|]($home/blob/$tag/\1)|g"
}

# publish: the release stays a draft until all else is done. So a published one is complete, and a draft can be begun again.
publish() {
  local releases=${GITHUB_API_URL%/}/repos/$GITHUB_REPOSITORY/releases page=1 id upload file latest=false
  local json=(--header 'Content-Type: application/json' --data-binary @-)
  # Only the list has drafts.
  while api GET "$releases?per_page=100&page=$page" >"$tmp/page" && [ "$(jq length "$tmp/page")" -gt 0 ]; do
    jq --arg tag "$tag" '.[] | select(.tag_name == $tag)' "$tmp/page"
    page=$((page + 1))
  done >"$tmp/earlier"
  if [ -n "$(jq 'select(.draft | not)' "$tmp/earlier")" ]; then
    echo "$tag is published already, and stays as it is"
    return
  fi
  for id in $(jq .id "$tmp/earlier"); do api DELETE "$releases/$id"; done

  # GitHub accepts 125,000 characters.
  notes | jq --raw-input --slurp --arg tag "$tag" --arg prerelease "$prerelease" \
    '{tag_name: $tag, name: $tag, body: .[:120000], draft: true, prerelease: ($prerelease != "")}' |
    api POST "$releases" "${json[@]}" >"$tmp/draft"
  id=$(jq --exit-status .id "$tmp/draft")
  upload=$(jq --exit-status --raw-output '.upload_url | split("{")[0]' "$tmp/draft")
  for file in $(awk '{ print $2 }' dist/SHA256SUMS) SHA256SUMS; do
    api POST "$upload?name=$file" --header 'Content-Type: application/octet-stream' --data-binary "@dist/$file" >/dev/null
  done
  push
  if is_highest; then latest=true; fi
  api PATCH "$releases/$id" "${json[@]}" <<<"{\"draft\": false, \"make_latest\": \"$latest\"}" >/dev/null
  echo "published $home/releases/tag/$tag"
}

if [[ $# != 2 || ! $1 =~ ^(check|build|push|publish)$ ]]; then
  echo "usage: release.sh check|build|push|publish TAG" >&2
  exit 2
fi
step=$1 tag=$2
check
[ "$step" != check ] || exit 0
if [ "$step" = publish ]; then need GITHUB_API_URL GITHUB_ACTOR GITHUB_TOKEN; fi
for program in buildah curl jq; do
  command -v $program >/dev/null || fail "$program is missing: run scripts/deps.sh release"
done
locate
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT
trap 'exit 130' INT
trap 'exit 143' TERM
case $step in
  build) build ;;
  push) check_dist; push ;;
  publish) check_dist; publish ;;
esac

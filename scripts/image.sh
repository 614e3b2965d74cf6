#!/usr/bin/env bash
# image.sh ARCHIVE: builds the container image and writes it to ARCHIVE, a file for `podman load`, `docker load` and
# `kind load image-archive`. IMAGE is its name, VERSION and GOARCH are as in build.sh, and CERTIFICATES is the file of
# trusted authorities. PROGRAM is the output of build.sh, if that has run already, and SOURCE_URL labels the image with
# its repository. It does not use the machine's own store of images. The same inputs give the same layer; only the name
# of a container in buildah's metadata differs.
set -euo pipefail
archive=$(realpath -m "${1:?usage: image.sh ARCHIVE}")
cd "$(dirname "$0")/.."
image=${IMAGE:-localhost/ringmain:latest}
certificates=${CERTIFICATES:-/etc/ssl/certs/ca-certificates.crt}
if [ ! -s "$certificates" ]; then
  echo "image: no certificates in $certificates; install ca-certificates" >&2
  exit 1
fi
if ! command -v buildah >/dev/null 2>&1; then
  echo "image: buildah not found: run \`scripts/deps.sh image\`" >&2
  exit 1
fi

VERSION=$(scripts/version.sh)
GOOS=linux
GOARCH=${GOARCH:-$(${GO:-go} env GOARCH)}
export VERSION GOOS GOARCH

tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT
umask 022
mkdir -p "$tmp/context/data" "$tmp/context/licenses"
if [ -n "${PROGRAM:-}" ]; then cp "$PROGRAM" "$tmp/context/ringmain"; else scripts/build.sh "$tmp/context/ringmain"; fi
cat LICENSE >"$tmp/context/licenses/LICENSE"
scripts/licences.sh >"$tmp/context/licenses/THIRD-PARTY-LICENSES"
cp "$certificates" "$tmp/context/ca-certificates.crt"
notice=/usr/share/doc/ca-certificates/copyright # of the machine's own certificates, on Debian and its relatives
if [ -z "${CERTIFICATES:-}" ] && [ -s "$notice" ]; then cat "$notice" >"$tmp/context/licenses/CA-CERTIFICATES"; fi
chmod 755 "$tmp/context/ringmain"
chmod 644 "$tmp/context/ca-certificates.crt"

# The build runs no commands, and the image goes straight into the archive. So it needs neither namespaces nor mounts,
# and works in a container, too.
rm -f "$archive"
buildah --root "$tmp/store" --runroot "$tmp/run" --storage-driver vfs \
  build --quiet --isolation chroot --format docker --timestamp 0 \
  --os linux --arch "$GOARCH" --label "org.opencontainers.image.version=$VERSION" \
  ${SOURCE_URL:+--label "org.opencontainers.image.source=$SOURCE_URL"} \
  --tag "docker-archive:$archive:$image" --file deploy/Containerfile "$tmp/context" >/dev/null

size=$(stat -c %s "$archive")
echo "$image, version $VERSION for linux/$GOARCH: $((size / 1000000)).$((size / 100000 % 10)) MB in $archive"

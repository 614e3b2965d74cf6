#!/usr/bin/env bash
# packages.sh FOLDER: builds archives, .deb and .rpm packages, container images and their checksums into FOLDER. Builds
# of the same sources with the same tools are identical, apart from the images. VERSION sets the version, PLATFORMS and
# FORMATS select what to build. Only the images need Linux and GNU tools.
set -euo pipefail
out=${1:?usage: packages.sh FOLDER}
[[ $out == /* ]] || out=$PWD/$out
cd "$(dirname "$0")/.."
platforms=${PLATFORMS:-linux/amd64 linux/arm64 darwin/amd64 darwin/arm64}
formats=${FORMATS:-tar.gz deb rpm image}

VERSION=$(scripts/version.sh)
SOURCE_DATE_EPOCH=$(scripts/version.sh time)
export VERSION SOURCE_DATE_EPOCH
# Packages need versions without hyphens. In both formats, ~ sorts before the release and + after it:
# 1.0.0~rc1 < 1.0.0 < 1.0.0+5.g1fcad0e.
PACKAGE_VERSION=$(sed -E 's/^([^0-9])/0~\1/; s/^([0-9.]+)-([0-9]{14})-/\1~\2./; s/-([0-9]+)-g([0-9a-f]+)/+\1.g\2/; s/-dirty$/+dirty/; s/-/~/; s/-/./g' <<<"$VERSION")
export PACKAGE_VERSION

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 130' INT
trap 'exit 143' TERM
umask 022
mkdir -p "$out"
rm -f "$out"/ringmain[-_]* "$out/SHA256SUMS"
has() { [[ " $formats " == *" $1 "* ]]; }

native=$(GOOS='' GOARCH='' ${GO:-go} env GOOS GOARCH | paste -sd/ -)
GOOS='' GOARCH='' scripts/build.sh "$work/native"

backdate() { # backdate FOLDER: gives all its files the time of the sources
  local format=+%Y%m%d%H%M.%S time
  time=$(date -u -d "@$SOURCE_DATE_EPOCH" $format 2>/dev/null || date -u -r "$SOURCE_DATE_EPOCH" $format) # GNU, or else BSD
  TZ=UTC0 find "$1" -exec touch -h -t "$time" {} +
}

archive() { # archive OS ARCHITECTURE: one folder, in which the program runs as it is
  local name=ringmain-$VERSION-$1-$2
  local dir=$work/$name installed=$work/$1-$2
  mkdir -p "$dir/completions"
  cp -r "$installed/usr/share/doc/ringmain/." "$dir"
  cp "$installed/usr/bin/ringmain" "$installed/usr/share/man/man1/ringmain.1" "$dir"
  cp "$installed/usr/share/bash-completion/completions/ringmain" "$dir/completions/ringmain.bash"
  cp "$installed/usr/share/zsh/site-functions/_ringmain" "$installed/usr/share/fish/vendor_completions.d/ringmain.fish" "$dir/completions"
  if [ "$1" = linux ]; then cp deploy/systemd/ringmain.service "$dir"; fi
  chmod -R u=rwX,go=rX "$dir"
  backdate "$dir"
  local owner=(--uid 0 --gid 0)
  if [[ $(tar --version) == *GNU* ]]; then owner=(--owner=0 --group=0); fi
  # COPYFILE_DISABLE keeps macOS from adding files with its own attributes.
  (cd "$work" && find "$name" | LC_ALL=C sort | COPYFILE_DISABLE=1 tar -cf - "${owner[@]}" --numeric-owner --no-recursion -T -) |
    gzip -9n >"$out/$name.tar.gz"
}

package() { # package FORMAT ARCHITECTURE
  export ROOT=$work/$1-$2 ARCH=$2
  cp -r "$work/linux-$2" "$ROOT"
  gzip -9n "$ROOT/usr/share/man/man1/ringmain.1"
  if [ "$1" = deb ]; then
    mv "$ROOT/usr/share/zsh/site-functions" "$ROOT/usr/share/zsh/vendor-completions"
    mv "$ROOT/usr/share/doc/ringmain/LICENSE" "$ROOT/usr/share/doc/ringmain/copyright"
    sed 's/](LICENSE)/](copyright)/' "$work/linux-$2/usr/share/doc/ringmain/README.md" >"$ROOT/usr/share/doc/ringmain/README.md"
  fi
  backdate "$ROOT"
  nfpm=$(scripts/tool.sh nfpm)
  "$nfpm" package --config deploy/packages/nfpm.yaml --packager "$1" --target "$out" >/dev/null
}

for platform in $platforms; do
  os=${platform%/*} arch=${platform#*/}
  program=$work/native
  if [ "$platform" != "$native" ]; then
    program=$work/ringmain
    GOOS=$os GOARCH=$arch scripts/build.sh "$program"
  fi
  target=Linux
  if [ "$os" = darwin ]; then target=Darwin; fi
  PREFIX=/usr SYSCONFDIR=/etc DESTDIR=$work/$os-$arch PROGRAM=$program NATIVE=$work/native TARGET=$target scripts/install.sh
  GOOS=$os GOARCH=$arch scripts/licences.sh >"$work/$os-$arch/usr/share/doc/ringmain/THIRD-PARTY-LICENSES"
  if has tar.gz; then archive "$os" "$arch"; fi
  [ "$os" = linux ] || continue
  if has deb; then package deb "$arch"; fi
  if has rpm; then package rpm "$arch"; fi
  if has image; then
    GOARCH=$arch PROGRAM=$program IMAGE=${IMAGE:-localhost/ringmain:${VERSION//+/_}} scripts/image.sh "$out/ringmain-$VERSION-image-$arch.tar"
  fi
done
cd "$out"
if command -v sha256sum >/dev/null; then sha256sum ringmain[-_]*; else shasum -a 256 ringmain[-_]*; fi >SHA256SUMS
ls -sh1

#!/usr/bin/env bash
# servers.sh: fetches newer servers for the tests, with their libraries, from Debian's later suites into the user's
# cache folder. It does not change the system's packages or apt sources, and needs no root. It does nothing if the
# servers are there, in the versions below. If the system's Node is too old for the Node clients, it
# also fetches a newer one. So it does with Django, which has a Redis cache of its own from version 4.
#
# Each server has a folder with the executable file `server`. Tests choose one by the folder's name:
# RINGMAIN_REDIS=valkey-8. internal/testkit/redistest uses the same folder.
set -euo pipefail

# Only a stable suite keeps its versions. conda-servers.sh has the servers that none has.
servers=( # executable file, suite, package, program, and for a server its version or the beginning of it
  "redis-8/server trixie redis-server redis-server 8.0"
  "valkey-8/server trixie valkey-server valkey-server 8.1.1"
  "django-4/python trixie python3-django python3"
)
node=$(node --version 2>/dev/null || echo v0)
node=${node#v}
if [ "${node%%.*}" -lt 20 ]; then
  servers+=("node-20/node trixie nodejs node")
fi

fail() {
  echo "servers: $1" >&2
  exit 1
}

[ -n "${XDG_CACHE_HOME:-${HOME:-}}" ] || fail "neither HOME nor XDG_CACHE_HOME is set: no folder to put the servers into"
cache=${XDG_CACHE_HOME:-$HOME/.cache}/ringmain/servers

is() { # is FILE [VERSION]
  [ -x "$1" ] && [[ -z ${2:-} || $("$1" --version) == *" v=$2"[.\ ]* ]]
}

missing() { # prints the lines of servers that are not there yet
  local line file version
  for line in "${servers[@]}"; do
    read -r file _ _ _ version <<<"$line"
    is "$cache/$file" "$version" || echo "$line"
  done
}
[ -n "$(missing)" ] || exit 0

keyring=/usr/share/keyrings/debian-archive-keyring.gpg
command -v apt-get >/dev/null 2>&1 || fail "the tests need $(missing | cut -d' ' -f1 | paste -sd' '), and this system has no apt-get to fetch them: put these executable files into $cache"
[ -s "$keyring" ] || fail "$keyring is missing: install debian-archive-keyring"

mkdir -p "$cache"
exec 9>"$cache/.lock"
flock 9 # another clone may be fetching them
mapfile -t todo < <(missing)
[ ${#todo[@]} -gt 0 ] || exit 0

mirror=$("$(dirname "$0")/mirror.sh")

# apt's sandbox user must have access to the download folder.
work=$(mktemp -d)
unpacked=$cache/.unpacked
trap 'rm -rf "$work" "$unpacked"' EXIT
trap 'exit 130' INT
trap 'exit 143' TERM
chmod 755 "$work"

# in_suite SUITE ARGUMENT...: runs apt-get as if nothing of SUITE were installed, except packages that only installed
# services need.
in_suite() {
  local dir=$work/$1 package
  if [ ! -d "$dir" ]; then
    mkdir -p "$dir"/{state/lists/partial,cache/archives/partial,none}
    for package in adduser debconf init-system-helpers systemd; do
      printf 'Package: %s\nStatus: install ok installed\nArchitecture: all\nMulti-Arch: foreign\nVersion: 9999\n\n' "$package"
    done >"$dir/status"
    printf 'Types: deb\nURIs: %s\nSuites: %s\nComponents: main\nSigned-By: %s\n' \
      "$mirror" "$1" "$keyring" >"$dir/suite.sources"
    cat >"$dir/apt.conf" <<CONF
#clear APT::Update::Post-Invoke;
#clear APT::Update::Post-Invoke-Success;
#clear DPkg::Post-Invoke;
#clear Acquire::IndexTargets;
Acquire::IndexTargets::deb::Packages {
  MetaKey "\$(COMPONENT)/binary-\$(ARCHITECTURE)/Packages";
  ShortDescription "Packages";
  Description "\$(RELEASE)/\$(COMPONENT) \$(ARCHITECTURE) Packages";
};
APT::Architectures { "$(dpkg --print-architecture)"; };
APT::Install-Recommends "false";
Acquire::Retries "3";
Dir::Etc::sourcelist "$dir/suite.sources";
Dir::Etc::sourceparts "$dir/none";
Dir::Etc::preferences "$dir/none/preferences";
Dir::Etc::preferencesparts "$dir/none";
Dir::State "$dir/state";
Dir::State::status "$dir/status";
Dir::Cache "$dir/cache";
Dir::Cache::pkgcache "pkgcache.bin";
Dir::Cache::srcpkgcache "srcpkgcache.bin";
Dir::Log "$dir";
CONF
  fi
  apt-get -c "$dir/apt.conf" -qq "${@:2}" </dev/null
}

# relocate_node: Debian's Node reads parts of its own library from /usr/share/nodejs. This replaces the path in the
# program by one of the same length: the folder that the executable file opens as descriptor 9.
relocate_node() {
  local library
  library=$(find "$unpacked/root" -name 'libnode.so.*' -type f)
  sed -i 's|/usr/share/nodejs/|/proc/self/fd/9/./|g' "$library"
  # shellcheck disable=SC2016 # $here is for the written script
  sed -i '/^here=/a exec 9<"$here/root/usr/share/nodejs"' "$unpacked/node"
}

# fetch FOLDER/FILE SUITE PACKAGE PROGRAM VERSION
fetch() {
  local archives=$work/$2/cache/archives root=$unpacked/root folder=${1%/*} run=$unpacked/${1#*/}
  local program loader libraries deb
  echo "servers: fetching $folder"
  in_suite "$2" update
  rm -f "$archives"/*.deb
  in_suite "$2" install --download-only -y "$3"
  rm -rf "$unpacked"
  mkdir -p "$root"
  for deb in "$archives"/*.deb; do
    dpkg-deb --fsys-tarfile "$deb" | tar -x -C "$root" --no-same-owner \
      --exclude='./usr/share/[!n]*' --exclude='./usr/lib/*/gconv' --exclude='./etc' --exclude='./var'
  done

  # The program names the loader of its architecture. Like the libraries, it must be the suite's own.
  program=$(find "$root" -path "*/bin/$4")
  loader=$(head -c 4096 "$program" | grep -a -o -E '/lib[a-z0-9]*/ld[-_.a-z0-9]*' || true)
  loader=$(find "$root" -name "$(basename "${loader:-none}")" -type f)
  [ -n "$loader" ] || fail "$3 of $2 came without a loader for $(dpkg --print-architecture)"
  libraries=$(find "$root" -name '*.so.*' -printf '%h\n' | sort -u | sed "s|^$unpacked|\$here|" | paste -sd:)
  cat >"$run" <<RUN
#!/bin/sh
here=\${0%/*}
exec "${loader/#$unpacked/\$here}" --argv0 $4 --library-path "$libraries" "${program/#$unpacked/\$here}" "\$@"
RUN
  chmod 755 "$run"
  if [ "$4" = node ]; then relocate_node; fi
  "$run" --version
  is "$run" "$5" || fail "$2 no longer has $3 $5: put the version above into scripts/servers.sh, and run make release-servers"
  rm -rf "${cache:?}/$folder"
  mv -T "$unpacked" "$cache/$folder"
}

# fetch_library FOLDER/FILE SUITE PACKAGE: fetches a package of pure Python. The file runs the system's Python with it, and
# with the system's versions of its dependencies.
fetch_library() {
  local archives=$work/$2/cache/archives folder=${1%/*} run=$unpacked/${1#*/}
  echo "servers: fetching $folder"
  in_suite "$2" update
  in_suite "$2" install --download-only -y "$3"
  rm -rf "$unpacked"
  dpkg-deb --extract "$archives/$3"_*.deb "$unpacked"
  cat >"$run" <<'RUN'
#!/bin/sh
PYTHONPATH=${0%/*}/usr/lib/python3/dist-packages exec /usr/bin/python3 "$@"
RUN
  chmod 755 "$run"
  rm -rf "${cache:?}/$folder"
  mv -T "$unpacked" "$cache/$folder"
}

for line in "${todo[@]}"; do
  read -r file suite package program version <<<"$line"
  if [ "$program" = python3 ]; then
    fetch_library "$file" "$suite" "$package"
  else
    fetch "$file" "$suite" "$package" "$program" "$version"
  fi
done

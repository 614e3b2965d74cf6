#!/usr/bin/env bash
# install.sh [uninstall]: installs the program ./ringmain and its files below PREFIX, or removes them. An existing
# configuration is kept in both cases. Packages are built with it, too.
#
#   PREFIX      /usr/local by default
#   SYSCONFDIR  the folder of ringmain/config.yaml: /etc, or PREFIX/etc if PREFIX is not /usr or /usr/local
#   DESTDIR     is put in front of all paths
#   PROGRAM     the program to install, if it is not ./ringmain
#   NATIVE      the same program for this machine, if PROGRAM is for another platform
#   TARGET      the operating system to install for, if it is not this one: Linux or Darwin
set -euo pipefail
cd "$(dirname "$0")/.."
prefix=${PREFIX:-/usr/local}
case $prefix in
  /usr | /usr/local) etc=${SYSCONFDIR:-/etc} ;;
  /*) etc=${SYSCONFDIR:-$prefix/etc} ;;
  *)
    echo "install: PREFIX must be an absolute path, not $prefix" >&2
    exit 1
    ;;
esac
to=${DESTDIR:-}$prefix
config=${DESTDIR:-}$etc/ringmain/config.yaml
program=${PROGRAM:-./ringmain}
native=${NATIVE:-$program}

man=$to/share/man/man1/ringmain.1
bash=$to/share/bash-completion/completions/ringmain
zsh=$to/share/zsh/site-functions/_ringmain
fish=$to/share/fish/vendor_completions.d/ringmain.fish
unit=$to/lib/systemd/system/ringmain.service
doc=$to/share/doc/ringmain

if [ "${1:-}" = uninstall ]; then
  rm -f "$to/bin/ringmain" "$man" "$bash" "$zsh" "$fish" "$unit"
  rm -rf "$doc"
  [ ! -e "$config" ] || echo "kept the configuration, $config"
  exit 0
fi

umask 022
put() { # put MODE FILE: writes standard input to FILE, without touching a running program
  mkdir -p "$(dirname "$2")"
  cat >"$2.new"
  chmod "$1" "$2.new"
  mv -f "$2.new" "$2"
}
put 755 "$to/bin/ringmain" <"$program"
"$native" generate man | put 644 "$man"
"$native" generate bash | put 644 "$bash"
"$native" generate zsh | put 644 "$zsh"
"$native" generate fish | put 644 "$fish"
# The manual, and all files that its pages have links to. Some pages also have links to pages for developers, which are not
# installed. Of these links, only the text stays.
for file in README.md CHANGELOG.md SECURITY.md LICENSE config.yaml docs/*.{md,png,svg} docs/{examples,reference}/* bench/results/*.{md,svg} \
  $(find -L deploy/{compose,fleet,grafana,helm,kubernetes,prometheus} -type f); do
  case $file in
    *.md) sed -E 's/\[([^]]*)\]\(([^():]*DESIGN|ARCHITECTURE|GLOSSARY|CONTRIBUTING)\.md(#[^)]*)?\)/\1/g' "$file" ;;
    *) cat "$file" ;;
  esac | put 644 "$doc/$file"
done
if [ "${TARGET:-$(uname)}" = Linux ]; then
  sed -e "s|/usr/local/bin/|$prefix/bin/|; s|/usr/share/doc/|$prefix/share/doc/|; s|/etc/ringmain/|$etc/ringmain/|" \
    deploy/systemd/ringmain.service | put 644 "$unit"
fi
[ -e "$config" ] || put 644 "$config" <deploy/packages/config.yaml
[ -n "${DESTDIR:-}" ] || echo "installed $to/bin/ringmain; to start it: ringmain --config $config"

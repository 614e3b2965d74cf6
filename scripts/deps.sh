#!/usr/bin/env bash
# deps.sh [redis|lint|image|release]: installs what building and testing need besides Go, on Debian and its relatives. With an
# argument it installs only what `make test`, `make lint`, the container image or release.sh needs; Redis also with Homebrew. It does
# nothing if everything is installed. Services that it installs are stopped and disabled.
set -euo pipefail
part=${1:-all}
wants() { [ "$part" = all ] || [ "$part" = "$1" ]; }

packages=()
need() { # need COMMAND PACKAGE
  command -v "$1" >/dev/null 2>&1 || [ -x "/usr/sbin/$1" ] || packages+=("$2")
}
need_file() { # need_file PATTERN PACKAGE
  compgen -G "$1" >/dev/null || packages+=("$2")
}
if wants release; then
  need curl curl
  need jq jq
fi
if wants image || wants release; then
  need buildah buildah
  [ -s "${CERTIFICATES:-/etc/ssl/certs/ca-certificates.crt}" ] || packages+=(ca-certificates)
fi
if wants redis; then
  need make make
  family=redis
  if [ "$part" = redis ] && ! command -v redis-server >/dev/null 2>&1 && command -v valkey-server >/dev/null 2>&1; then
    family=valkey # enough for `make test`
  fi
  need $family-server $family-server
  need $family-cli $family-tools
  need $family-benchmark $family-tools
fi
if wants lint; then
  need git git
  need shellcheck shellcheck
  need node nodejs
  need npm npm
fi
if wants all; then
  need gcc gcc
  need_file /usr/share/i18n/locales/da_DK locales
  need nc netcat-openbsd
  need nutcracker nutcracker
  need stunnel4 stunnel4
  need haproxy haproxy
  need etcd etcd-server
  need java default-jre-headless
  need_file /usr/share/java/zookeeper.jar libzookeeper-java # a server without a service
  need systemd-analyze systemd
  # What tests of packages need to install and inspect them.
  need mmdebstrap mmdebstrap
  need ip iproute2
  need rpm rpm
  need docker-registry docker-registry
  need mandoc mandoc
  need zsh zsh
  need fish fish
  [ -e /usr/include/stdlib.h ] || packages+=(libc6-dev)
  # Client libraries for the tests, with Debian's own interpreters.
  need_file /usr/bin/python3 python3
  need_file /usr/lib/python3/dist-packages/redis python3-redis
  need_file /usr/lib/python3/dist-packages/celery python3-celery
  need_file /usr/lib/python3/dist-packages/rq python3-rq
  need_file /usr/lib/python3/dist-packages/django_redis python3-django-redis
  need_file /usr/lib/python3/dist-packages/dogpile python3-dogpile.cache
  need_file /usr/lib/python3/dist-packages/channels_redis python3-channels-redis
  need_file /usr/bin/ruby ruby
  need_file '/usr/share/rubygems-integration/all/gems/redis-*' ruby-redis
  need_file '/usr/share/rubygems-integration/all/gems/sidekiq-*' ruby-sidekiq
  need_file /usr/bin/php php-cli
  need_file '/usr/lib/php/*/redis.so' php-redis
  need_file /usr/share/php/Predis php-predis
  need_file /usr/share/php/Malkusch/Lock php-malkusch-lock
  need_file /usr/share/php/Illuminate/Cache php-illuminate-cache
  need_file /usr/share/php/Illuminate/Redis php-illuminate-redis
  need_file /usr/share/php/Symfony/Component/Cache php-symfony-cache
  need_file /usr/include/hiredis/hiredis.h libhiredis-dev
  need chromium-headless-shell chromium-headless-shell
  need promtool prometheus
fi

# npm_ci FOLDER installs the packages in the lock file, unless that was done before.
npm_ci() {
  cmp -s "$1/package-lock.json" "$1/node_modules/.installed" && return
  echo "deps: installing Node packages into $1"
  (cd "$1" && npm ci --no-progress --loglevel=error </dev/null)
  cp "$1/package-lock.json" "$1/node_modules/.installed"
}

finish() {
  if wants all; then
    "$(dirname "$0")/servers.sh"
    "$(dirname "$0")/conda-servers.sh"
    "$(dirname "$0")/kubernetes.sh"
    "$(dirname "$0")/tool.sh" nfpm >/dev/null
    "$(dirname "$0")/tool.sh" go-licenses >/dev/null
    npm_ci "$(dirname "$0")/../integration/clients/node"
  fi
  if wants lint; then
    npm_ci "$(dirname "$0")/../.ci/eslint"
    cd "$(dirname "$0")/.."
    "${GO:-go}" -C lab mod download
    GOBIN=$PWD/tmp/bin "${GO:-go}" -C .ci/tools install tool
  fi
  exit 0
}

if [ ${#packages[@]} -eq 0 ]; then
  finish
fi
if [ "$part" = redis ] && command -v brew >/dev/null 2>&1; then
  brew install redis
  finish
fi
read -ra packages <<<"$(printf '%s\n' "${packages[@]}" | sort -u | tr '\n' ' ')" # the bash of macOS has no mapfile

cannot() {
  echo "deps: missing: ${packages[*]}" >&2
  echo "deps: $1; please install them yourself. On Debian, as root: apt-get install ${packages[*]}" >&2
  if [ "$part" = redis ]; then
    echo "deps: on macOS: brew install redis. Without root: build Redis 7.0 or later with make BUILD_TLS=yes, and add its folder src to PATH" >&2
  fi
  exit 1
}
command -v apt-get >/dev/null 2>&1 || cannot "this system has no apt-get"
root=()
if [ "$(id -u)" -ne 0 ]; then
  command -v sudo >/dev/null 2>&1 || cannot "installing needs root, and there is no sudo"
  sudo -n true 2>/dev/null || [ -t 0 ] || cannot "sudo needs a password, and there is no terminal to ask for it"
  root=(sudo)
fi

# Debian starts a service when its package is installed. policy-rc.d prevents that during the installation. An
# existing policy-rc.d is left as it is.
policy=/usr/sbin/policy-rc.d
policy_is_ours=
# shellcheck disable=SC2317 # the trap calls it
restore() {
  if [ -n "$policy_is_ours" ]; then "${root[@]}" rm -f "$policy"; fi
}
trap restore EXIT
trap 'exit 130' INT
trap 'exit 143' TERM
if [ ! -e "$policy" ]; then
  policy_is_ours=yes
  printf '#!/bin/sh\nexit 101\n' | "${root[@]}" tee "$policy" >/dev/null
  "${root[@]}" chmod 755 "$policy"
fi

echo "deps: installing ${packages[*]}"
export DEBIAN_FRONTEND=noninteractive
"${root[@]}" apt-get update -qq </dev/null
"${root[@]}" env DEBIAN_FRONTEND=noninteractive \
  apt-get install -y -qq --no-install-recommends "${packages[@]}" </dev/null

# Newly installed services must not start with the machine either. Services that were installed before are not in the
# list, and stay as they are.
for package in "${packages[@]}"; do
  case $package in
    redis-server | nutcracker | stunnel4 | prometheus | haproxy | docker-registry) service=$package ;;
    etcd-server) service=etcd ;;
    *) continue ;;
  esac
  if command -v systemctl >/dev/null 2>&1; then
    "${root[@]}" systemctl disable --quiet "$service" >/dev/null 2>&1 || true
    if [ -d /run/systemd/system ]; then
      "${root[@]}" systemctl stop --quiet "$service" >/dev/null 2>&1 || true
    fi
  elif command -v update-rc.d >/dev/null 2>&1; then
    "${root[@]}" update-rc.d "$service" disable >/dev/null 2>&1 || true
  fi
done

finish

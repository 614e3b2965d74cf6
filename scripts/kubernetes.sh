#!/usr/bin/env bash
# kubernetes.sh [PROGRAM...]: installs Helm and the control plane of Kubernetes, which Debian lacks, from conda-forge into the user's cache
# folder. The tests in lab/deploy look for them there, and then in PATH. It needs no root, and does nothing if the programs that they
# would find, or the named ones, have the versions below.
set -euo pipefail
helm=4.2.0
kubernetes=1.34.3
cache=${XDG_CACHE_HOME:-$HOME/.cache}/ringmain/kubernetes
programs=${*:-helm kube-apiserver kube-scheduler}

missing() {
  local program version question
  for program in $programs; do
    version=$kubernetes question=(--version)
    if [ "$program" = helm ]; then version=$helm question=(version --short); fi
    [[ "$(PATH=$cache/bin:$PATH "$program" "${question[@]}" 2>/dev/null || true)+" == *"v$version+"* ]] || echo "$program $version"
  done
}
[ -n "$(missing)" ] || exit 0
if ! command -v micromamba >/dev/null 2>&1; then
  echo "kubernetes: the chart needs $(missing | paste -sd, -): put these into $cache/bin, or install micromamba, which fetches them" >&2
  exit 1
fi

mkdir -p "${cache%/*}"
exec 9>"$cache.lock"
flock 9 # another clone may be fetching them
[ -n "$(missing)" ] || exit 0
echo "kubernetes: fetching Helm $helm and the control plane $kubernetes"
rm -rf "$cache"
micromamba create --yes --quiet --prefix "$cache" --override-channels --channel conda-forge \
  "kubernetes-helm==$helm" "kubernetes-server==$kubernetes" </dev/null

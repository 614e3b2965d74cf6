#!/usr/bin/env bash
# kubernetes.sh: installs Helm and the control plane of Kubernetes, which Debian lacks, from conda-forge into the user's cache
# folder. The tests in lab/deploy look for them there, and then in PATH. It needs no root, and does nothing if the programs are there.
set -euo pipefail
cache=${XDG_CACHE_HOME:-$HOME/.cache}/ringmain/kubernetes

missing() {
  local program
  for program in helm kube-apiserver kube-scheduler; do
    [ -x "$cache/bin/$program" ] || command -v "$program" >/dev/null 2>&1 || echo "$program"
  done
}
[ -n "$(missing)" ] || exit 0
if ! command -v micromamba >/dev/null 2>&1; then
  echo "kubernetes: the tests of the Helm chart need $(missing | paste -sd' '): put these into PATH, or install micromamba, which fetches them" >&2
  exit 1
fi

mkdir -p "${cache%/*}"
exec 9>"$cache.lock"
flock 9 # another clone may be fetching them
[ -n "$(missing)" ] || exit 0
echo "kubernetes: fetching Helm and the control plane"
rm -rf "$cache"
micromamba create --yes --quiet --prefix "$cache" --override-channels --channel conda-forge kubernetes-helm kubernetes-server </dev/null

#!/usr/bin/env bash
# Prints the mirror of Debian that this system uses for its own release.
set -euo pipefail
# shellcheck source=/dev/null
. /etc/os-release
# shellcheck disable=SC2016 # apt expands these
mirror=$(apt-get indextargets --format '$(RELEASE) $(COMPONENT) $(REPO_URI)' 'Identifier: Packages' |
  awk -v release="${VERSION_CODENAME:-}" '$1 == release && $2 == "main" && !found { print $3; found = 1 }')
if [ "$ID" != debian ] || [ -z "$mirror" ]; then
  echo "mirror: found no mirror of Debian in this system's apt sources" >&2
  exit 1
fi
echo "$mirror"

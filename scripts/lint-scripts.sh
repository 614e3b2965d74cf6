#!/usr/bin/env bash
# lint-scripts.sh: checks shell scripts with shellcheck, JavaScript files with ESLint, and workflows with actionlint. It leaves
# out the files that are older than these checks. `scripts/deps.sh lint` installs the programs.
set -euo pipefail
cd "$(dirname "$0")/.."
unchecked=cd8b19c4 # the files of this commit

if ! git cat-file -e "$unchecked^{commit}" 2>/dev/null; then
  echo "lint-scripts: this clone lacks the commit $unchecked: run git fetch --unshallow" >&2
  exit 1
fi

# new_files PATTERN...: prints the names of the files to check, each followed by a zero byte. A moved file is not new.
new_files() {
  git diff -z --name-only --find-renames -l0 --diff-filter=A "$unchecked" -- "$@"
  git ls-files -z --others --exclude-standard -- "$@"
}

new_files '*.sh' | xargs -0 shellcheck .ci/run scripts/integration.sh
new_files '*.js' '*.mjs' | xargs -0 .ci/eslint/node_modules/.bin/eslint --config .ci/eslint/eslint.config.mjs
tmp/bin/actionlint

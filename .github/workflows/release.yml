name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

# One run for each tag at a time. A second one finds the release published, or begins it again.
concurrency: release-${{ github.ref }}

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: scripts/release.sh check "$GITHUB_REF_NAME"

  gate:
    needs: check
    uses: ./.github/workflows/ci.yml

  build:
    needs: check
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      image: golang:1.26-bookworm
      options: --privileged --init # for buildah
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
      - run: git config --global --add safe.directory "$PWD"
      - run: scripts/deps.sh release
      - run: scripts/release.sh build "$GITHUB_REF_NAME"
      - uses: actions/upload-artifact@v4
        with:
          name: dist
          path: dist
          if-no-files-found: error
          overwrite: true

  # The only job that may write. It compiles nothing.
  publish:
    needs: [gate, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
    container:
      image: golang:1.26-bookworm
      options: --privileged --init # for buildah
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the other tags decide whether this release is the latest
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
      - uses: actions/download-artifact@v4
        with:
          name: dist
          path: dist
      - run: git config --global --add safe.directory "$PWD"
      - run: scripts/deps.sh release
      - run: scripts/release.sh publish "$GITHUB_REF_NAME"
        env:
          GITHUB_TOKEN: ${{ github.token }}

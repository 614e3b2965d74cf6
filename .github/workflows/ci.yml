name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
  workflow_call: # release.yml runs the gate

permissions:
  contents: read

jobs:
  stage:
    name: ${{ matrix.stage }}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: golang:1.26-bookworm
      # Tests make namespaces, run containers, and keep their files in memory.
      options: --privileged --init --tmpfs /dev/shm:rw,exec,size=4g
    strategy:
      fail-fast: false
      matrix:
        # A change must pass the gate. The parts of `make release-check` run each night, and on request.
        stage: >-
          ${{ fromJSON((github.event_name == 'schedule' || github.event_name == 'workflow_dispatch')
          && '["release-simulations", "release-units", "release-integration", "release-variants", "release-servers", "release-valkey",
          "release-lab", "release-production", "release-overload", "release-starved"]'
          || '["test", "lint", "test-simulations", "test-units", "test-integration", "test-lab", "test-quiet", "test-shipped",
          "test-production"]') }}
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # tests build the last release
      - uses: mamba-org/setup-micromamba@v2
      - run: git config --global --add safe.directory "$PWD"
      - run: .ci/run ${{ matrix.stage }}
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: logs-${{ matrix.stage }}
          path: tmp/logs

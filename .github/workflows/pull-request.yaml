name: Pull request

on:
  pull_request:
  push:
    branches: [main]

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

env:
  NuGetAudit: "true" # fails the restore if a direct or transitive package has a known vulnerability

jobs:
  # Together, the first three jobs do what .ci/run does on one machine.
  checks:
    name: Format, linters, analyzers and packing
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # .ci/lint compares the files with those of an earlier revision
      - uses: actions/setup-dotnet@v6
        with:
          global-json-file: global.json
      - uses: actions/setup-node@v7
        with:
          node-version-file: package.json
      - uses: mamba-org/setup-micromamba@v3
      - run: .ci/run checks

  integration:
    name: Integration tests (${{ matrix.shard }} of 3)
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3]
    runs-on: ubuntu-24.04
    timeout-minutes: 40
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-dotnet@v6
        with:
          global-json-file: global.json
      - uses: actions/setup-node@v7
        with:
          node-version-file: package.json
      - uses: mamba-org/setup-micromamba@v3
      - run: tests/setup.sh integration
      - run: ./test.sh integration
        env:
          PINYON_SHARD: ${{ matrix.shard }}/${{ strategy.job-total }}
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: test-results-integration-${{ matrix.shard }}
          path: artifacts/test-results

  platforms:
    name: Fast tests (${{ matrix.runner }})
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, windows-2025, macos-15, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-dotnet@v6
        with:
          global-json-file: global.json
      - run: ./test.sh
        shell: bash
      - name: Check run.sh in bash 3.2
        if: runner.os == 'macOS'
        run: /bin/bash run.sh 1 --version
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: test-results-${{ matrix.runner }}
          path: artifacts/test-results

  workflows:
    name: Lint the workflows
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    steps:
      - uses: actions/checkout@v7
      - uses: mamba-org/setup-micromamba@v3
      - run: micromamba create --yes --prefix "$RUNNER_TEMP/lint" --channel conda-forge actionlint=1.7.12
      - run: '"$RUNNER_TEMP/lint/bin/actionlint"'

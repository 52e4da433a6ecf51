name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

env:
  NuGetAudit: "true" # fails the restore if a direct or transitive package has a known vulnerability

jobs:
  tests:
    name: Tests (${{ matrix.tier }})
    strategy:
      fail-fast: false
      matrix:
        tier: [all, release]
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the upgrade tests build the previous release
      - uses: actions/setup-dotnet@v6
        with:
          global-json-file: global.json
      - uses: actions/setup-node@v7
        with:
          node-version-file: package.json
      - uses: mamba-org/setup-micromamba@v3
      # The tests create network namespaces and control groups, which needs root.
      - run: sudo --preserve-env env "PATH=$PATH" tests/setup.sh ${{ matrix.tier }}
      - run: sudo --preserve-env env "PATH=$PATH" ./test.sh ${{ matrix.tier }}
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: test-results-${{ matrix.tier }}
          path: artifacts/test-results

  simulation:
    name: 10,000 simulation seeds
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-dotnet@v6
        with:
          global-json-file: global.json
      - run: dotnet run -c Release --project tests/Pinyon.Simulation.Tests -- seeds 10000

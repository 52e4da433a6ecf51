#!/usr/bin/env bash
# Builds Pinyon and runs one tier of tests. tests/Directory.Build.props selects the tests of each tier.
set -eo pipefail # without -u, under which bash 3.2 refuses empty arrays
cd "$(dirname "${BASH_SOURCE[0]}")"

export DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1 DOTNET_CLI_UI_LANGUAGE=en MSBUILDDISABLENODEREUSE=1
export PATH=$PWD/artifacts/test-tools/bin:$PWD/artifacts/test-tools/deploy/bin:$PATH # filled by tests/setup.sh
readonly results=artifacts/test-results

usage() {
    cat <<TEXT
Usage: ./test.sh [integration | all] [PROJECT] [OPTION...]

  (no tier)    in-process tests and a three-node smoke test; needs only the SDK
  integration  real processes, etcd, databases and clients; see tests/setup.sh
  all          every test, with all seeds, and the native executable

  PROJECT      only the test projects whose name contains this text
  OPTION...    passed to "dotnet test"; --filter NAME selects tests of any tier

"./test.sh all native" only tests the native executable, which includes the soak
test. Any other PROJECT, or an OPTION, omits that step. Results are written to
$results. The last line is "N passed, N failed, N skipped".
TEXT
}

# Without profile-guided optimization, the compiler needs a fifth less processor time.
build() {
    DOTNET_TieredPGO=0 dotnet build "$1" -c Release -v quiet
}

# Write protection of generated code makes every JIT compilation remap memory, and tests are mostly cold code.
run_tests() {
    DOTNET_EnableWriteXorExecute=0 dotnet test "$@" -c Release --no-build "${options[@]}" </dev/null
}

# Runs the soak test and the client-facing tests with the native executable. Reuses the container tests' executable.
run_native() {
    local program=$PWD/artifacts/native/image/pinyon-server
    if [[ ! -x $program ]]; then
        program=$PWD/artifacts/native/pinyon-server
        ./build.sh native || return
    fi
    PINYON_PROGRAM=$program PINYON_CLI_PROGRAM=${program%-server} run_tests tests/Pinyon.Cluster.Tests \
        --filter 'Program=native|Program=native-only' --logger 'trx;LogFileName=native.trx'
}

# Tests with real processes are sensitive to load, so projects run one at a time.
run_projects() {
    local project failed=0
    for project in "$@"; do
        run_tests "$project" || failed=1
    done
    return $failed
}

run() {
    local failed=0
    if [[ $PINYON_TIER == fast && ${#projects[@]} == 1 ]]; then
        build "${projects[0]}" || return
    else
        build Pinyon.slnx || return
    fi
    if [[ $PINYON_TIER == fast && -z $name ]]; then
        run_tests Pinyon.slnx || failed=1
    else
        run_projects "${projects[@]}" || failed=1
    fi
    if [[ $PINYON_TIER == all && ${name:-native} == native && ${#options[@]} == 0 ]]; then
        run_native || failed=1
    fi
    return $failed
}

export PINYON_TIER=fast
name=
case ${1-} in
    -h | --help) usage && exit ;;
    integration | all) PINYON_TIER=$1 && shift ;;
esac
[[ ${1--} == -* ]] || { name=$1 && shift; }
options=("$@")
projects=()
for project in tests/*.Tests/*.csproj; do
    [[ ${project%/*} != tests/*"$name"* ]] || projects+=("${project%/*}")
done

rm -rf "$results" artifacts/native/image/pinyon-server
mkdir -p "$results"
code=0
run 2>&1 | tee "$results/output.log" |
    { grep --line-buffered -vE '^(Test run for|A total of|No test matches|Results File:|$)' || true; } || code=1

# Adds up the summary line of each project. A failed build, a crash or an empty selection counts as one failure.
awk -v code=$code '/^(Passed|Failed|Skipped)! +- Failed:/ { failed += $4; passed += $6; skipped += $8 }
    END {
        if (passed + failed + skipped == 0) print "No test ran."
        if (failed == 0 && (code != 0 || passed + skipped == 0)) failed = 1
        if (skipped > 0) print "The .trx files in artifacts/test-results give the reason for each skipped test."
        printf "\n%d passed, %d failed, %d skipped\n", passed, failed, skipped
        exit failed > 0
    }' "$results/output.log"

#!/usr/bin/env bash
# Builds Pinyon and runs one tier of tests. Must work in bash 3.2, the version of macOS.
set -eo pipefail # without -u, under which bash 3.2 refuses empty arrays
cd "$(dirname "${BASH_SOURCE[0]}")"

export DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1 DOTNET_CLI_UI_LANGUAGE=en MSBUILDDISABLENODEREUSE=1
export PATH=$PWD/artifacts/test-tools/bin:$PWD/artifacts/test-tools/deploy/bin:$PATH # filled by tests/setup.sh

usage() {
    cat <<TEXT
Usage: ./test.sh [TIER] [PROJECT] [--filter TEXT] [OPTION...]
       ./test.sh [TIER] [PROJECT] --resume

  (no tier)      in-process tests and a three-node smoke test; needs only .NET
  integration    real processes, etcd, databases and clients
  all            both, with more rounds, and the slow tests, such as the soak
  release        packages, containers, Kubernetes, emulation, the documentation
                 site, and long runs of the randomized tests

  PROJECT        only the test projects whose name contains this text
  --resume       skips the test classes that passed in the tier's last run
  --filter TEXT  only the tests, of any tier, whose full name contains TEXT
  OPTION...      passed to xUnit, such as -showLiveOutput or -stopOnFail

"tests/setup.sh TIER" installs the programs that a tier needs. The logs in
artifacts/test-results have the time of every test class, and name the tests
that are too slow for their tier. With PINYON_SHARD=2/3, only the second of
every three projects runs.
TEXT
}

fail() { echo "test.sh: $*" >&2 && exit 2; }

# These classes mostly wait for polls and leases. Each needs a process to itself, and starts its own databases.
readonly waiting_project=Pinyon.EntityFrameworkCore.Tests
readonly waiting_classes="DatabaseDiscoveryTests ListenerTests SideConnectionTests"

# Usage: list_waiting_classes PROJECT
list_waiting_classes() {
    [[ $1 != "$waiting_project" || ! $PINYON_TIER =~ integration|all || -n $filter ]] || echo "$waiting_classes"
}

# A run is one process that executes the tests of one project. Its name is that of the project, such as Pinyon.Tests.
# In the tier "all", the run Pinyon.Cluster.Tests-native takes the tests with [Trait("Program", "native")].
# In the tiers "integration" and "all", each of the waiting classes has a run, named PROJECT-CLASS.
list_runs() {
    local folder class
    if [[ $PINYON_TIER == fast && -z $project$filter ]]; then
        sed -n 's|.*"tests/\(.*\)/.*|\1|p' tests/Fast.slnf
        return
    fi
    for folder in tests/*"$project"*; do
        [[ $folder == *.Tests ]] || continue
        echo "${folder#tests/}"
        [[ $PINYON_TIER/$folder != all/tests/Pinyon.Cluster.Tests ]] || echo Pinyon.Cluster.Tests-native
        for class in $(list_waiting_classes "${folder#tests/}"); do echo "${folder#tests/}-$class"; done
    done
}

# Keeps the runs of the shard that PINYON_SHARD names, so that several machines can share a tier.
select_shard() {
    local shard=${PINYON_SHARD:-1/1}
    awk -F - -v number="${shard%/*}" -v count="${shard#*/}" '
        $1 != project { project = $1; position++ }
        (position - 1) % count == number - 1'
}

# Prints xUnit's options for the tests of a run. A test that has several tiers belongs to the slowest one.
select_tests() {
    local class
    for class in $(list_waiting_classes "$1"); do echo -class- "$1.$class"; done
    [[ $1 != "$waiting_project"-* ]] || echo -class "${1/-/.}"
    case $PINYON_TIER/$1 in
        all/*-native) echo -trait Program=native ;;
        all/*) echo -trait- Program=native ;;
    esac
    [[ -z $filter ]] || return 0
    case $PINYON_TIER in
        fast) echo -trait- Tier=integration -trait- Tier=full -trait- Tier=release ;;
        integration) echo -trait Tier=integration -trait- Tier=full -trait- Tier=release ;;
        all) echo -trait- Tier=release ;;
        release) echo -trait Tier=release -trait Seeds=many ;;
    esac
}

# Usage: run_tests RUN
# Appends the output to the run's log, and leaves out the classes that the log lists as passed.
run_tests() {
    local project=${1%-*} log=$results/$1.log started=$SECONDS code=0
    local arguments=($(select_tests "$1") $(awk -F '[ :]+' '/^ok / { print "-class- Pinyon." $4 }' "$log"))
    [[ -z $filter ]] || arguments+=(-method "*$filter*")

    # Pinyon sizes its I/O threads and shards by the processor count. The stress tests need several of each.
    [[ $project != Pinyon.Stress.Tests ]] || local -x DOTNET_PROCESSOR_COUNT=6

    # Write protection of generated code makes every JIT compilation remap memory, and tests are mostly cold code.
    # Without -preEnumerateTheories, xUnit would ignore the traits of a theory's rows.
    DOTNET_EnableWriteXorExecute=0 $priority dotnet "tests/$project/bin/Release/net11.0/$project.dll" \
        -reporter suites -noColor -noAutoReporters -preEnumerateTheories -result-trx "$results/$1.trx" \
        "${arguments[@]}" "${options[@]}" </dev/null 2>&1 |
        tee -a "$log" | { grep --line-buffered -vE "$hidden_lines" || true; } || code=$?
    if ((code != 0)) && [[ $(add_up "$log") == *", 0 failed, "* ]]; then
        record_failure "$1" "ended with exit code $code"
    fi
    printf '\n' >>"$log"
    echo "== $1: $(add_up "$log") in $((SECONDS - started)) s" | tee -a "$log"
}

# Usage: record_failure RUN REASON
record_failure() {
    printf '\nFAILED     0.0 s  %s %s: 1 failed\n' "$1" "$2" >>"$results/$1.log"
}

# Adds up the lines that tests/SuiteReporter.cs wrote to some logs.
add_up() {
    awk -F '[ ,\r]+' '/^(ok|skipped|FAILED) +[0-9.]+ s / { for (i = 5; i <= NF; i++) count[$i] += $(i - 1) }
        END { printf "%d passed, %d failed, %d skipped", count["passed"], count["failed"], count["skipped"] }' "$@"
}

# Usage: start_log RUN
# Empties the run's log, apart from the classes that a resumed run leaves out. A failure that no class is blamed for,
# such as a crash or a fixture's failed cleanup, makes the whole run repeat.
start_log() {
    local log=$results/$1.log passed=
    if [[ -n $resumes && -f $log ]] && ! grep -q '^FAILED .* ended with exit code' "$log"; then
        passed=$(grep '^ok ' "$log" || true)
    fi
    echo "$passed" >"$log"
}

# Without profile-guided optimization, the compiler needs a fifth less processor time.
build() {
    local target=Pinyon.slnx projects=($(printf '%s\n' "${runs[@]%-*}" | uniq))
    if ((${#projects[@]} == 1)); then
        target=tests/${projects[0]}
    elif [[ $PINYON_TIER == fast && -z $project$filter ]]; then
        target=tests/Fast.slnf
    fi
    echo "== Building $target"
    DOTNET_TieredPGO=0 dotnet build "$target" -c Release -v quiet
}

# Starts a command as a background job that Ctrl-C ends, which is not the default in a script.
start() {
    (trap 'exit 130' INT && "$@") &
}

# Runs three projects at a time, each on half of the processors. The third uses the time in which the others wait for
# sockets and processes. tests/Fast.slnf lists the longest ones first.
run_fast_tier() {
    local run processors=$(getconf _NPROCESSORS_ONLN 2>/dev/null || echo 2)
    ((${#runs[@]} == 1)) || options=(-maxThreads $(((processors + 1) / 2)) "${options[@]}")
    for run in "${runs[@]}"; do
        while (($(jobs -rp | wc -l) >= 3)); do sleep 0.5; done
        start run_tests "$run"
    done
    wait
}

# Tests with real processes are sensitive to load, so their projects run one at a time. They mostly wait, and work that
# has no real timeouts uses the processor time that they leave.
run_slow_tier() {
    local run background=() processes=() waiting=() native_build
    for run in "${runs[@]}"; do
        case $run in
            Pinyon.Simulation.Tests | Pinyon.Store.Tests) background+=("$run") ;;
            *-native) start $idle ./build.sh native &>"$results/native-build.txt" && native_build=$! ;;
            "$waiting_project"-*) waiting+=("$run") ;;
            *) processes+=("$run") ;;
        esac
    done
    priority=$idle start run_in_turn "${background[@]}"

    if [[ ! ${processes[*]} =~ Cluster|Etcd|Hostile ]] || precompile; then
        run_in_turn "${processes[@]}"
    fi
    run_side_by_side "${waiting[@]}"
    [[ -z $native_build ]] || run_native "$native_build"
    wait
}

run_in_turn() {
    local run
    for run in "$@"; do run_tests "$run"; done
}

run_side_by_side() {
    local run id ids=()
    for run in "$@"; do start run_tests "$run" && ids+=($!); done
    for id in "${ids[@]}"; do wait "$id" || true; done
}

precompile() {
    echo "== Precompiling the server"
    export PINYON_PROGRAM=$PWD/artifacts/test-programs/pinyon-server.dll
    export PINYON_CLI_PROGRAM=$PWD/artifacts/test-programs/Pinyon.Cli.dll
    DOTNET_TieredPGO=0 dotnet publish tests/Pinyon.Precompiled -v quiet -o artifacts/test-programs
}

# Usage: run_native BUILD_PROCESS_ID
run_native() {
    echo "== Waiting for the native build"
    if wait "$1"; then
        PINYON_PROGRAM=$PWD/artifacts/native/pinyon-server PINYON_CLI_PROGRAM=$PWD/artifacts/native/pinyon \
            run_tests Pinyon.Cluster.Tests-native
    else
        cat "$results/native-build.txt"
    fi
}

export PINYON_TIER=fast
project= filter= resumes= options=() priority= idle=
[[ " $* " != *" --help "* && " $* " != *" -h "* ]] || { usage && exit; }
case ${1-} in
    integration | all | release) PINYON_TIER=$1 && shift ;;
esac
[[ ${1--} == -* ]] || { project=$1 && shift; }
case ${1-} in
    --resume) resumes=true && shift ;;
    --filter) [[ -n ${2-} ]] || fail "--filter needs a text"; filter=$2 && shift 2 ;;
esac
options=("$@")
[[ " ${options[*]}" != *" --"* ]] || fail "unknown or misplaced option in \"$*\"; see ./test.sh --help"
[[ -z $resumes || -z ${options[*]} ]] || fail "--resume takes no further options"

[[ ${PINYON_SHARD:-1/1} =~ ^([1-9])/([1-9])$ ]] && ((BASH_REMATCH[1] <= BASH_REMATCH[2])) ||
    fail "PINYON_SHARD must be a number and a count below ten, such as 2/3"
runs=($(list_runs | select_shard))
((${#runs[@]} > 0)) || fail "no test project has \"$project\" in its name; see the folders in tests"
! command -v chrt >/dev/null || idle="chrt --idle 0"
hidden_lines='^slow |^$'
[[ $PINYON_TIER != fast || -n $filter ]] || hidden_lines='^ok |^slow |^$'

# A class of which only some tests have run must not count as passed when the tier is resumed.
results=artifacts/test-results/$PINYON_TIER
[[ -z $filter${options[*]} ]] || results=artifacts/test-results/selected
mkdir -p "$results"
logs=()
for run in "${runs[@]}"; do
    logs+=("$results/$run.log")
    start_log "$run"
done

trap 'exit 130' INT
if build; then
    echo "== Testing"
    if [[ $PINYON_TIER == fast ]]; then run_fast_tier; else run_slow_tier; fi
fi

for run in "${runs[@]}"; do
    grep -q "^== $run: " "$results/$run.log" || record_failure "$run" "did not run to its end"
done
total=$(add_up "${logs[@]}")
echo
slow_tests=$(cat "${logs[@]}" | grep -c '^slow ' || true)
if ((slow_tests > 0)); then
    echo "The logs in $results name $slow_tests tests that are too slow for their tier. The slowest are:"
    grep -h '^slow ' "${logs[@]}" | sort -k 2,2nr | sed -n 1,10p | cut -c 1-200
    echo
fi
grep -h -A 3 ' \[FAIL\]' "${logs[@]}" | cut -c 1-200 | head -40 || true
grep -h '^FAILED ' "${logs[@]}" || true
[[ $total == *", 0 skipped" ]] || echo "The .trx files in $results give the reason for each skipped test."
[[ $total != "0 passed, 0 failed, "* ]] || echo "No test matches the tier or the filter. See ./test.sh --help."
echo "$total"
[[ $total == *", 0 failed, "* && $total != "0 passed, "* ]]

#!/usr/bin/env bash
# Runs coverage-guided fuzzing: SharpFuzz instruments copies of the assemblies, and AFL++ mutates the inputs.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

export DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1 MSBUILDDISABLENODEREUSE=1
readonly bin=tests/Pinyon.Fuzz/bin/Release/net11.0

usage() {
    cat <<'TEXT'
Usage: tests/fuzz.sh [resp | peer | collections | dumps | all] [SECONDS]

Fuzzes one target, or all in turn (the default), for 600 seconds each. Needs
AFL++, which "tests/setup.sh fuzz" installs. Fails if an input throws, crashes,
or runs for 10 seconds. A run replaces the files in artifacts/fuzz/TARGET.
TEXT
}

# Prints the latest row of the statistics that AFL++ appends to plot_data.
report() {
    [[ -f $2/default/plot_data ]] || return 0
    awk -F ', ' -v target="$1" '!/^#/ { row = sprintf("%s: %d s, %d executions, %d edges, %d inputs, %d findings",
        target, $1, $12, $13, $4, $8 + $9) } END { if (row) print row }' "$2/default/plot_data"
}

fuzz() {
    local target=$1 folder=artifacts/fuzz/$1 file status=0
    echo "Fuzzing $target for $seconds s. Progress starts after a minute, and the log is $folder/log."
    rm -rf "$folder"
    mkdir -p "$folder"
    cp -r "$bin" "$folder/bin"
    dotnet "$bin/Pinyon.Fuzz.dll" "$target" prepare "$folder" || return

    # "dotnet" is not instrumented itself, and SharpFuzz reports crashes, so the checks of the machine do not apply.
    AFL_SKIP_BIN_CHECK=1 AFL_I_DONT_CARE_ABOUT_MISSING_CRASHES=1 AFL_SKIP_CPUFREQ=1 AFL_NO_AFFINITY=1 AFL_NO_UI=1 \
        AFL_MAP_SIZE=65536 AFL_DISABLE_TRIM=1 AFL_FAST_CAL=1 DOTNET_EnableDiagnostics=0 \
        afl-fuzz -i "$folder/seeds" -o "$folder" -V "$seconds" -t 10000 \
        -- dotnet "$folder/bin/Pinyon.Fuzz.dll" "$target" fuzz >"$folder/log" 2>&1 &
    fuzzer=$!
    while kill -0 "$fuzzer" 2>/dev/null; do
        sleep 1
        ((SECONDS % 30)) || report "$target" "$folder"
    done
    wait "$fuzzer" || { status=1 && tail -n 20 "$folder/log"; }
    fuzzer=
    report "$target" "$folder"

    # AFL++ only skips a seed that fails.
    if grep -a 'results in a' "$folder/log"; then
        echo "A seed fails. Replay it: dotnet $bin/Pinyon.Fuzz.dll $target replay $folder/seeds/NUMBER"
        status=1
    fi
    for file in "$folder"/default/{crashes,hangs}/id*; do
        [[ -f $file ]] || continue
        echo "Replay a finding: dotnet $bin/Pinyon.Fuzz.dll $target replay '$file'"
        status=1
    done
    return $status
}

seconds=${2-600} fuzzer= failed=0
case ${1-all} in
    resp | peer | collections | dumps) targets=("$1") ;;
    all) targets=(resp peer collections dumps) ;;
    -h | --help) usage && exit ;;
    *) usage >&2 && exit 2 ;;
esac
[[ $seconds =~ ^[1-9][0-9]*$ ]] || { usage >&2 && exit 2; }
command -v afl-fuzz >/dev/null || { echo 'AFL++ is missing. Run "tests/setup.sh fuzz".' >&2 && exit 2; }

trap '[[ -z $fuzzer ]] || kill "$fuzzer"' EXIT
dotnet build tests/Pinyon.Fuzz -c Release -v quiet
for target in "${targets[@]}"; do
    fuzz "$target" || failed=1
done
exit $failed

#!/usr/bin/env bash
# Compares the native executable with the same node on .NET: start, memory when idle, and CPU of an HTTP get.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

readonly NATIVE_PORT=19817 JIT_PORT=19818 PEER_BASE=18246
readonly ROUNDS=${ROUNDS:-7} SECONDS_PER_CASE=${SECONDS_PER_CASE:-3} WARMUP_SECONDS=${WARMUP_SECONDS:-10}
export DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1

if (($# > 0)); then
    cat <<EOT
usage: bench/native.sh

Uses artifacts/native (./build.sh native) and what is built in Release. Both nodes run at the same time and are measured
in turns. ROUNDS (7), SECONDS_PER_CASE (3) and WARMUP_SECONDS (10) in the environment make it shorter or longer.
EOT
    exit 2
fi

scratch=$(mktemp -d)
pids=()
stop() {
    local pid
    for pid in "${pids[@]}"; do kill -TERM "$pid" 2>/dev/null || true; done
    for pid in "${pids[@]}"; do wait "$pid" 2>/dev/null || true; done
    pids=()
}
trap 'stop; rm -rf "$scratch"' EXIT

median() { sort -g | awk '{ v[NR] = $1 } END { print v[int((NR + 1) / 2)] }'; }

# start PORT COMMAND…: starts a node and waits for its first answer; took = the milliseconds.
start() {
    local port=$1 began=${EPOCHREALTIME/./}
    shift
    "$@" --name "node$port" --http "$port" --peer-listen "$((PEER_BASE + port - NATIVE_PORT))" --memory 64MB \
        >"$scratch/log" 2>&1 &
    pids+=($!)
    until (exec 3<>"/dev/tcp/127.0.0.1/$port"; printf 'GET /healthz HTTP/1.1\r\nHost: a\r\n\r\n' >&3; read -r _ <&3) \
        2>/dev/null; do
        kill -0 "${pids[-1]}" || { cat "$scratch/log" >&2; exit 1; }
    done
    took=$(((${EPOCHREALTIME/./} - began) / 1000))
}

# load PORT PID WARMUP: prints the CPU of a get in µs.
load() {
    dotnet bench/Pinyon.Load/bin/Release/net10.0/Pinyon.Load.dll --http "http://127.0.0.1:$1" --reads 1 --callers 32 \
        --pid "$2" --seconds "$SECONDS_PER_CASE" --warmup "$3" --json "$scratch/report.json" >"$scratch/load" 2>&1 ||
        { cat "$scratch/load" >&2; exit 1; }
    awk '/"serverCpu"/ { open = 1 }
        open && $1 == "\"microsecondsPerRequest\":" { sub(/,$/, "", $2); print $2; exit }' "$scratch/report.json"
}

native=(artifacts/native/pinyon-server)
jit=(dotnet src/Pinyon.Server/bin/Release/net10.0/pinyon-server.dll)
for ((round = 0; round < ROUNDS; round++)); do
    start "$NATIVE_PORT" "${native[@]}"; echo "$took" >>"$scratch/native.start"
    start "$JIT_PORT" "${jit[@]}"; echo "$took" >>"$scratch/jit.start"
    ((round == ROUNDS - 1)) || stop
done
sleep 5
rss() { awk '/^VmRSS/ { printf "%.0f", $2 / 1024 }' "/proc/$1/status"; }
rss_native=$(rss "${pids[0]}") rss_jit=$(rss "${pids[1]}")

load "$NATIVE_PORT" "${pids[0]}" "$WARMUP_SECONDS" >/dev/null
load "$JIT_PORT" "${pids[1]}" "$WARMUP_SECONDS" >/dev/null
for ((round = 0; round < ROUNDS; round++)); do
    a=$(load "$NATIVE_PORT" "${pids[0]}" 0); b=$(load "$JIT_PORT" "${pids[1]}" 0)
    echo "$a" >>"$scratch/native.cpu"; echo "$b" >>"$scratch/jit.cpu"
    awk -v a="$a" -v b="$b" 'BEGIN { printf "%.2f\n", a / b }' >>"$scratch/ratio"
done

row() { echo "| $1 | $(median <"$scratch/native.$2") $3 | $(median <"$scratch/jit.$2") $3 |"; }
echo "| | native | on .NET |"
echo "|---|--:|--:|"
echo "| size of the executable | $(($(stat -c %s "${native[0]}") >> 10)) KB | |"
row "start to the first answer, median of $ROUNDS" start ms
echo "| memory when idle (VmRSS) | $rss_native MB | $rss_jit MB |"
row "CPU of an HTTP get, median of $ROUNDS" cpu µs
echo "| median of the rounds' ratios | $(median <"$scratch/ratio") | 1 |"

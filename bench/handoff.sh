#!/usr/bin/env bash
# A node joins two others that are full, and leaves again, while clients read: what they notice, and how long it takes.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

readonly HTTP_BASE=20527 PEER_BASE=18946
readonly KEYS=${KEYS:-1000000} VALUE_SIZE=${VALUE_SIZE:-100} RATE=${RATE:-1000} MEMORY=${MEMORY:-600MB}
readonly WARMUP=2 WINDOW=${WINDOW:-${SECONDS_OF_READS:-4}}
export DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1 MSBUILDDISABLENODEREUSE=1

case "${1-}" in
    "") ;;
    *)
        echo "usage: [KEYS=$KEYS] [VALUE_SIZE=$VALUE_SIZE] [RATE=$RATE] [MEMORY=$MEMORY] bench/handoff.sh" >&2
        echo "reads are measured for WINDOW=$WINDOW seconds: before, from the join on, and from the leave on" >&2
        echo "NATIVE=1 measures the executable that './build.sh native' makes" >&2
        exit 2
        ;;
esac

for project in src/Pinyon.Server bench/Pinyon.Load; do
    dotnet build "$project" -c Release -v quiet --nologo -nodeReuse:false -p:UseSharedCompilation=false >/dev/null
done
server=(dotnet src/Pinyon.Server/bin/Release/net10.0/pinyon-server.dll)
[[ -z ${NATIVE-} ]] || server=(artifacts/native/pinyon-server)
scratch=$(mktemp -d)
pids=()
clean_up() {
    kill -KILL "${pids[@]}" 2>/dev/null || true
    rm -rf "$scratch"
}
trap clean_up EXIT

start() {   # number of the node
    "${server[@]}" --name "node$1" --http "$((HTTP_BASE + $1))" \
        --peer-listen "$((PEER_BASE + $1))" --join "127.0.0.1:$((PEER_BASE + 1))" --memory "$MEMORY" \
        >"$scratch/node$1" 2>&1 &
    pids[$1]=$!
    until curl -sf "http://127.0.0.1:$((HTTP_BASE + $1))/healthz" >/dev/null; do sleep 0.05; done
}
load() {   # what to call it, seconds, more options
    local name=$1 seconds=$2
    shift 2
    dotnet bench/Pinyon.Load/bin/Release/net10.0/Pinyon.Load.dll --http \
        "http://127.0.0.1:$((HTTP_BASE + 1)),http://127.0.0.1:$((HTTP_BASE + 2))" \
        --keys "$KEYS" --value-size "$VALUE_SIZE" --seconds "$seconds" --callers 16 "$@" >"$scratch/$name" 2>&1
    echo "### $name"
    grep -E '^(requests|items|latency|errors)' "$scratch/$name" || cat "$scratch/$name"
}
statistic() {   # number of the node, name
    curl -sf "http://127.0.0.1:$((HTTP_BASE + $1))/statz" | grep -o "\"$2\": [0-9]*" | head -1 | cut -d' ' -f2
}
milliseconds() { echo $(($(date +%s%N) / 1000000)); }

join() {
    start 3
    until [[ $(statistic 3 slotsAwaited) == 0 ]]; do sleep 0.2; done
}
leave() {
    kill -TERM "${pids[3]}"
    wait "${pids[3]}" || true
}
while_reading() {   # what to do when the reads begin to count
    local gets running began took
    gets=$(statistic 1 gets)
    load "$1" "$WINDOW" --reads 1 --rate "$RATE" --warmup "$WARMUP" &
    running=$!

    # Each run writes all keys first, and then reads.
    while [[ $(statistic 1 gets) == "$gets" ]]; do sleep 0.1; done
    sleep "$WARMUP"
    began=$(milliseconds)
    "$1"
    took=$(($(milliseconds) - began))
    wait "$running"
    echo "the $1 took $took ms"
    ((took <= WINDOW * 1000)) || echo "that is longer than WINDOW: the latencies cover only its start"
}

start 1
start 2
load before "$WINDOW" --reads 1 --rate "$RATE" --warmup "$WARMUP"
while_reading join
while_reading leave
grep -h 'slots' "$scratch"/node[123]

#!/usr/bin/env bash
# A node joins two others that are full, and leaves again, while clients read: what they notice, and how long it takes.
# The group has an origin that does not answer, so that each load counts and fails its read.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

readonly HTTP_BASE=20527 PEER_BASE=18946
readonly KEYS=${KEYS:-1000000} VALUE_SIZE=${VALUE_SIZE:-100} RATE=${RATE:-1000} MEMORY=${MEMORY:-600MB}
readonly WARMUP=2 WINDOW=${WINDOW:-13} ROUNDS=${ROUNDS:-3} ORIGIN=${ORIGIN-'http://127.0.0.1:1/{key}'}
export DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1 MSBUILDDISABLENODEREUSE=1

case "${1-}" in
    "") ;;
    *)
        echo "usage: [KEYS=$KEYS] [VALUE_SIZE=$VALUE_SIZE] [RATE=$RATE] [MEMORY=$MEMORY] bench/handoff.sh" >&2
        echo "reads are measured for WINDOW=$WINDOW seconds before and during the join; set it to its duration" >&2
        echo "ROUNDS=$ROUNDS repeats the three; ORIGIN= measures a group without a loader" >&2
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
loads=0
clean_up() {
    kill -KILL "${pids[@]}" 2>/dev/null || true
    rm -rf "$scratch"
}
trap clean_up EXIT

start() {   # number of the node
    "${server[@]}" --name "node$1" --http "$((HTTP_BASE + $1))" --groups "default${ORIGIN:+=$ORIGIN}" \
        --peer-listen "$((PEER_BASE + $1))" --join "127.0.0.1:$((PEER_BASE + 1))" --memory "$MEMORY" \
        >"$scratch/node$1" 2>&1 &
    pids[$1]=$!
    until curl -sf "http://127.0.0.1:$((HTTP_BASE + $1))/healthz" >/dev/null; do sleep 0.05; done
}
load() {   # options
    dotnet bench/Pinyon.Load/bin/Release/net10.0/Pinyon.Load.dll --http \
        "http://127.0.0.1:$((HTTP_BASE + 1)),http://127.0.0.1:$((HTTP_BASE + 2))" \
        --keys "$KEYS" --value-size "$VALUE_SIZE" --callers 16 --reads 1 --rate "$RATE" "$@" >"$scratch/load" 2>&1
}
statistic() {   # number of the node, name; the first of that name, and for entries those of the store
    local nth=1
    [[ $2 != entries ]] || nth=2
    curl -sf "http://127.0.0.1:$((HTTP_BASE + $1))/statz" | grep -o "\"$2\": [0-9]*" | sed -n "${nth}s/.* //p"
}
total() {   # name, numbers of the nodes
    local name=$1 sum=0 node
    for node in "${@:2}"; do sum=$((sum + $(statistic "$node" "$name"))); done
    echo "$sum"
}
seconds_of() {   # of the first or last line of some logs with a text: head or tail, text, logs
    grep -h "$2" "${@:3}" | sort | "$1" -1 | awk -F '[: ]' '{ printf "%.3f", $1 * 3600 + $2 * 60 + $3 }'
}
speed() {   # logs of the nodes that have given slots
    local took entries
    took=$(awk "BEGIN { print $(seconds_of tail 'Finished migrating\|Resynced' "$@") \
        - $(seconds_of head Migrating "$@") }")
    entries=$(grep -h 'Finished migrating\|Resynced' "$@" | grep -o '[0-9][0-9,]* entries' | tr -d , |
        awk '{ sum += $1 } END { print sum }')
    awk "BEGIN { printf \"moved     %d entries in %.2f s: %d a second, %d MB/s\n\", \
        $entries, $took, $entries / $took, $entries * $VALUE_SIZE / $took / 1e6 }"
}

before() { :; }
join() {
    local seen1 seen2
    seen1=$(wc -l <"$scratch/node1") seen2=$(wc -l <"$scratch/node2")
    start 3
    until [[ $(statistic 3 slotsImporting) == 0 ]]; do sleep 0.5; done
    tail -n "+$((seen1 + 1))" "$scratch/node1" >"$scratch/join"
    tail -n "+$((seen2 + 1))" "$scratch/node2" >>"$scratch/join"
    speed "$scratch/join"
}
leave() {
    loads=$((loads + $(statistic 3 loadsDeduplicated)))
    kill -TERM "${pids[3]}"
    wait "${pids[3]}" || true
    speed "$scratch/node3"
}
while_reading() {   # what to do when the reads begin to count, and for how many seconds they do
    local gets running
    echo "### $1"
    gets=$(statistic 1 gets)
    load --filled --warmup "$WARMUP" --seconds "$2" &
    running=$!
    while [[ $(statistic 1 gets) == "$gets" ]]; do
        kill -0 "$running" 2>/dev/null || { cat "$scratch/load" "$scratch"/node[12] && exit 1; }
        sleep 0.1
    done
    sleep "$WARMUP"
    "$1"
    wait "$running"
    grep -E '^(items|latency|errors)' "$scratch/load" || cat "$scratch/load"
}

start 1
start 2
load --warmup 0 --seconds 1
for ((round = 0; round < ROUNDS; round++)); do
    ((round == 0)) || sleep $((WINDOW < 60 ? 60 - WINDOW : 0))   # within a minute of a leave, a join is not slowed
    while_reading before "$WINDOW"
    while_reading join "$WINDOW"
    sleep 5   # the first two remove what they have given away
    while_reading leave 2
    echo "after it  $(total entries 1 2) of $KEYS entries, $((loads + $(total loadsDeduplicated 1 2))) loader calls"
done

#!/usr/bin/env bash
# Compares the get of every HTTP dialect with a bare Kestrel that answers as many bytes.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

readonly PORT=19737 PEER_PORT=18156 BARE_PORT=19718 KEYS=10000 ANSWER_BYTES=117
readonly ROUNDS=${ROUNDS:-9} WARMUP_ROUNDS=${WARMUP_ROUNDS:-3}

if (($# > 0)) || ! command -v wrk >/dev/null; then
    cat <<EOF
usage: bench/dialects.sh

Needs wrk, and uses what is built in Release. One node and a bare Kestrel run side by side, and take turns of a second:
32 callers ask for $KEYS keys, and every answer has $ANSWER_BYTES bytes. Prints the medians of the server's CPU per get,
and of its ratio to the bare Kestrel in the same round. ROUNDS (9) and WARMUP_ROUNDS (3) make it shorter or longer.
EOF
    [[ ${1-} == -h || ${1-} == --help ]] && exit 0 || exit 2
fi

# A dialect's name, its path up to the number of the key, and the bytes that it puts around a value.
readonly DIALECTS=(
    'SDCS /a 14' 'GeeCache /api?key=b 0' 'GeeCache,path /_geecache/default/c 0' 'Python /cache/default/d 0'
    'LRUcache /documents?key=e 1' 'springcache /api/get?key=f 7'
)

scratch=$(mktemp -d)
trap 'kill $(jobs -p); wait; rm -rf "$scratch"' EXIT
dotnet bench/Pinyon.Benchmarks/bin/Release/net10.0/Pinyon.Benchmarks.dll bare $BARE_PORT >/dev/null &
bare=$!
dotnet src/Pinyon.Server/bin/Release/net10.0/pinyon-server.dll --http $PORT --peer-listen $PEER_PORT --memory 256MB \
    >/dev/null &
node=$!
curl -s --retry 30 --retry-delay 1 --retry-connrefused http://127.0.0.1:{$BARE_PORT,$PORT}/healthz >/dev/null

for dialect in "${DIALECTS[@]}"; do
    read -r name path around <<<"$dialect"
    value=$(printf "%0$((ANSWER_BYTES - around))d" 0)
    echo "{$(seq -s, -f "\"${path: -1}%05g\":\"$value\"" $KEYS)}" | curl -fsS -d @- http://127.0.0.1:$PORT/
    bytes=$(curl -fsS "http://127.0.0.1:$PORT${path}00001" | wc -c)
    ((bytes == ANSWER_BYTES)) || { echo "dialects.sh: $name answers with $bytes bytes" >&2; exit 1; }
done

cat >"$scratch/keys.lua" <<EOF
local all = {}
function init() for i = 1, $KEYS do all[i] = wrk.format(nil, wrk.path .. string.format("%05d", i)) end end
function request() return all[math.random($KEYS)] end
EOF

ticks() { awk '{ print $14 + $15 }' "/proc/$1/stat"; }
median() { cut -d ' ' -f "$2" "$scratch/$1" | sort -g | awk '{ v[NR] = $1 } END { print v[int((NR + 1) / 2)] }'; }

# measure PID URL: prints the CPU of the process in µs per get.
measure() {
    local before
    before=$(ticks "$1")
    wrk -t1 -c32 -d1s -s "$scratch/keys.lua" "$2" >"$scratch/wrk"
    ! grep -E 'Non-2xx|Socket errors' "$scratch/wrk" >&2 || exit 1
    awk -v used=$((($(ticks "$1") - before) * 1000000 / $(getconf CLK_TCK))) '/requests in/ { print used / $1 }' \
        "$scratch/wrk"
}

for ((round = 1 - WARMUP_ROUNDS; round <= ROUNDS; round++)); do
    echo "round $((round + WARMUP_ROUNDS)) of $((ROUNDS + WARMUP_ROUNDS))" >&2
    for dialect in "${DIALECTS[@]}"; do
        read -r name path _ <<<"$dialect"
        theirs=$(measure $bare "http://127.0.0.1:$BARE_PORT$path")
        ours=$(measure $node "http://127.0.0.1:$PORT$path")
        ((round < 1)) || awk "BEGIN { print $theirs, $ours, $ours / $theirs }" >>"$scratch/$name"
    done
done

echo "| dialect | bare Kestrel, µs | node, µs | ratio |"
echo "|---|--:|--:|--:|"
for name in "${DIALECTS[@]%% *}"; do
    printf '| %s | %.1f | %.1f | %.2f |\n' "${name/,/, }" "$(median "$name" 1)" "$(median "$name" 2)" \
        "$(median "$name" 3)"
done

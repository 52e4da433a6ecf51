#!/usr/bin/env bash
# Measures what clients of a node notice while others do it harm, and whether its memory comes back; writes markdown.
set -euo pipefail
readonly called_from=$PWD
cd "$(dirname "${BASH_SOURCE[0]}")/.."

readonly HTTP_BASE=19927 PEER_BASE=18346 READY_SECONDS=30
readonly CONNECTIONS=${CONNECTIONS:-5000} RATE=${RATE:-1000} SECONDS_PER_CASE=${SECONDS_PER_CASE:-5}
readonly KINDS=${KINDS:-idle head body reader silent byte preface tls lane frame unread parked forged write calls reset}
readonly LOAD=bench/Pinyon.Load/bin/Release/net10.0/Pinyon.Load.dll
export DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1 MSBUILDDISABLENODEREUSE=1

usage() {
    cat <<EOT
usage: bench/hostile.sh [FILE]

Builds in Release (NO_BUILD=1: uses what is built) and starts two nodes (HTTP from port $HTTP_BASE, peers from
$PEER_BASE, on 127.0.0.1). For each kind of hostile connection it measures $RATE gets a second from both nodes, before
and while $CONNECTIONS such connections open to the first node and stay, and reads that node's memory. It writes a
markdown table to FILE, or to the standard output without one. Takes eight minutes.

KINDS names the cases ("$KINDS"); CONNECTIONS (5000), RATE (1000) and SECONDS_PER_CASE (5) change them.
EOT
}

fail() { echo "hostile.sh: $*" >&2; exit 1; }

case "${1-}" in
    -h | --help) usage; exit 0 ;;
    -*) usage >&2; exit 2 ;;
esac
(($# <= 1)) || { usage >&2; exit 2; }
result=${1-}
[[ -z $result || $result == /* ]] || result=$called_from/$result

scratch=$(mktemp -d)
nodes=() others=()
clean_up() {
    local pid
    for pid in "${nodes[@]}" "${others[@]}"; do kill -TERM "$pid" 2>/dev/null || true; done
    for pid in "${nodes[@]}" "${others[@]}"; do wait "$pid" 2>/dev/null || true; done
    rm -rf "$scratch"
}
trap clean_up EXIT
trap 'exit 130' INT
trap 'exit 143' TERM
ulimit -n "$(ulimit -Hn)"

build() {
    [[ -z ${NO_BUILD-} ]] || return 0
    dotnet build "$1" -c Release -v quiet --nologo -nodeReuse:false -p:UseSharedCompilation=false \
        >"$scratch/build.log" 2>&1 || { cat "$scratch/build.log" >&2; fail "$1 does not build"; }
}

answers() {
    (exec 3<>"/dev/tcp/127.0.0.1/$1" && printf 'GET /healthz HTTP/1.0\r\n\r\n' >&3 && grep -q ' 200 ' <&3) 2>/dev/null
}

start_node() {
    local deadline=$((SECONDS + READY_SECONDS)) port=$((HTTP_BASE + $1))
    ! answers "$port" || fail "another process answers on port $port"
    dotnet src/Pinyon.Server/bin/Release/net10.0/pinyon-server.dll --name "node$1" --http "$port" --memory 256MB \
        --peer-listen "$((PEER_BASE + $1))" --static "node0=127.0.0.1:$PEER_BASE,node1=127.0.0.1:$((PEER_BASE + 1))" \
        >"$scratch/node$1.log" 2>&1 &
    nodes+=($!)
    until answers "$port"; do
        kill -0 "${nodes[-1]}" 2>/dev/null || { cat "$scratch/node$1.log" >&2; fail "node$1 did not start"; }
        ((SECONDS < deadline)) || fail "node$1 was not ready within $READY_SECONDS s"
        sleep 0.05
    done
}

# store KEY BYTES: writes a value of so many bytes.
store() {
    { printf '{"%s": "' "$1"; head -c "$2" /dev/zero | tr '\0' x; printf '"}'; } >"$scratch/body"
    {
        printf 'POST / HTTP/1.0\r\nContent-Length: %d\r\n\r\n' "$(stat -c %s "$scratch/body")"
        cat "$scratch/body"
    } >"$scratch/request"
    (exec 3<>"/dev/tcp/127.0.0.1/$HTTP_BASE" && cat "$scratch/request" >&3 && grep -q ' 200 ' <&3) ||
        fail "$1 was not stored"
}

# memory: private memory of the first node in MB.
memory() { awk '/^Rss(Anon|Shmem):/ { sum += $2 } END { printf "%d", sum / 1024 }' "/proc/${nodes[0]}/status"; }

# figure NAME: a number of the last report.
figure() { awk -v name="\"$1\":" '$1 == name { sub(/,$/, "", $2); print $2; exit }' "$scratch/report.json"; }

load() {
    dotnet "$LOAD" --http "http://127.0.0.1:$HTTP_BASE,http://127.0.0.1:$((HTTP_BASE + 1))" --reads 1 --callers 64 \
        --rate "$RATE" --keys 1000 --seconds "$SECONDS_PER_CASE" --warmup "$1" --pid "$(IFS=,; echo "${nodes[*]}")" \
        --json "$scratch/report.json" >"$scratch/load.log" 2>&1 || { cat "$scratch/load.log" >&2; fail "no figures"; }
}

# during PID: measures while watching the memory; leaves p99 and most.
during() {
    local now
    load 0 &
    others[1]=$!
    while kill -0 "${others[1]}" 2>/dev/null; do
        now=$(memory)
        ((now <= most)) || most=$now
        sleep 0.25
    done
    wait "${others[1]}" || fail "no figures"
    p99=$(figure p99)
    errors=$((errors + $(figure errorCount)))
}

# attack KIND: measures before and meanwhile, and appends a row.
attack() {
    local kind=$1 port=$PEER_BASE memory_before before cpu opening
    p99=0 most=0 errors=0
    case $kind in idle | head | body | reader) port=$HTTP_BASE ;; esac
    dotnet "$LOAD" hostile "$kind" "127.0.0.1:$port" --connections 200 --seconds 1 >/dev/null   # compiles the code
    load 1
    before=$(figure p99) cpu=$(figure busyCores) memory_before=$(memory)
    dotnet "$LOAD" hostile "$kind" "127.0.0.1:$port" --connections "$CONNECTIONS" --seconds 600 \
        >"$scratch/hostile.log" 2>&1 &
    others=($!)
    during
    opening=$p99
    until grep -q open "$scratch/hostile.log"; do sleep 0.1; done
    during
    kill -TERM "${others[0]}" 2>/dev/null || true
    wait "${others[0]}" 2>/dev/null || true
    others=()
    sleep 10
    printf '| %s | %.2f | %.2f | %.2f | %.1f | %s | %s | %s | %s | %s |\n' "$kind" "$before" "$opening" "$p99" \
        "$(awk -v a="$p99" -v b="$before" 'BEGIN { print a / b }')" "$errors" "$cpu" \
        "$memory_before" "$most" "$(memory)" | tee -a "$scratch/rows" >&2
}

page() {
    cat <<EOT
# Gets during hostile connections, $(date -u +%Y-%m-%d)

- machine: $(sed -n -E 's/^model name[^:]*: *//p' /proc/cpuinfo | head -n 1), $(nproc) cores, Linux $(uname -r)
- .NET: SDK $(dotnet --version)
- revision: $(git rev-parse --short HEAD)
- load average before the run: $load_before; nodes, generator and hostile clients share the cores
- two nodes of 256 MB without an identity; $RATE gets a second of 100 bytes from both, $SECONDS_PER_CASE s each time
- $CONNECTIONS connections of each kind to the first node, 1,000 a second, which then stay; they come from an address
  that no member has; 200 of them come before, so that the node has compiled what serves them

Latency is the 99th percentile in ms; CPU is that of both nodes before, in cores; memory is that of the first node in
MB: before, the most meanwhile, and 10 s after. The ratio is that of staying to before.

| kind | before | while they open | while they stay | ratio | errors | CPU | memory | most | after |
|---|--:|--:|--:|--:|--:|--:|--:|--:|--:|
$(cat "$scratch/rows")

What each connection does: $(dotnet "$LOAD" hostile --help | tr -s ' \n' ' ' | grep -oP '> \Kidle: .*?(?= <IP)').

Written by \`bench/hostile.sh\`.
EOT
}

load_before=$(cut -d ' ' -f 1 /proc/loadavg)
build src/Pinyon.Server/Pinyon.Server.csproj
build bench/Pinyon.Load/Pinyon.Load.csproj
start_node 0
start_node 1
store hostile-long 8000000
store hostile-short 60000
for kind in $KINDS; do attack "$kind"; done
if [[ -n $result ]]; then
    page >"$result"
    echo "Wrote ${1-}" >&2
else
    page
fi

#!/usr/bin/env bash
# Measures the memory that a node spends on slow readers of a long value that another node owns; writes markdown.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

readonly HTTP_BASE=19947 PEER_BASE=18366 READY_SECONDS=30 KEY=long
readonly MEGABYTES=${MEGABYTES:-60} READERS=${READERS:-10 40 40} RATE=${RATE:-8M}
export DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1 MSBUILDDISABLENODEREUSE=1

usage() {
    cat <<EOT
usage: bench/readers.sh

Builds in Release (NO_BUILD=1: uses what is built) and starts two nodes of 1 GB (HTTP from port $HTTP_BASE, peers from
$PEER_BASE, on 127.0.0.1). It writes a value of $MEGABYTES MB (MEGABYTES) and reads it through the node that does not
own it, with so many readers at once as READERS names ("$READERS"), each at $RATE bytes a second (RATE). It writes that
node's highest resident memory above idle, in all and a reader.
EOT
}

fail() { echo "readers.sh: $*" >&2; exit 1; }

case "${1-}" in
    '') ;;
    -h | --help) usage; exit 0 ;;
    *) usage >&2; exit 2 ;;
esac

scratch=$(mktemp -d)
nodes=()
clean_up() {
    local pid
    for pid in "${nodes[@]}"; do kill -TERM "$pid" 2>/dev/null || true; done
    for pid in "${nodes[@]}"; do wait "$pid" 2>/dev/null || true; done
    rm -rf "$scratch"
}
trap clean_up EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

start_node() {
    local deadline=$((SECONDS + READY_SECONDS)) port=$((HTTP_BASE + $1))
    dotnet src/Pinyon.Server/bin/Release/net10.0/pinyon-server.dll --name "node$1" --http "$port" --memory 1GB \
        --peer-listen "$((PEER_BASE + $1))" --static "node0=127.0.0.1:$PEER_BASE,node1=127.0.0.1:$((PEER_BASE + 1))" \
        >"$scratch/node$1.log" 2>&1 &
    nodes+=($!)
    until curl -fs -o /dev/null "http://127.0.0.1:$port/healthz"; do
        kill -0 "${nodes[-1]}" 2>/dev/null || { cat "$scratch/node$1.log" >&2; fail "node$1 did not start"; }
        ((SECONDS < deadline)) || fail "node$1 was not ready within $READY_SECONDS s"
        sleep 0.05
    done
}

# The memory that is the process's own, in kB.
resident() { awk '/^RssAnon/ {print $2}' "/proc/$1/status"; }

# measure COUNT: reads with so many readers at once, and writes a row.
measure() {
    local idle now highest=0 readers=() pid
    idle=$(resident "$asking")
    for ((reader = 0; reader < $1; reader++)); do
        curl -fs --limit-rate "$RATE" -o /dev/null "$url/$KEY" &
        readers+=($!)
    done
    while kill -0 "${readers[@]}" 2>/dev/null; do
        now=$(resident "$asking")
        if ((now > highest)); then highest=$now; fi
        sleep 0.02
    done
    for pid in "${readers[@]}"; do wait "$pid" || fail "a reader had no whole answer"; done
    awk -v n="$1" -v idle="$idle" -v above="$((highest - idle))" \
        'BEGIN {printf "| %d | %.0f MB | %.0f MB | %.2f MB |\n", n, idle / 1e3, above / 1e3, above / n / 1e3}'
}

if [[ -z ${NO_BUILD-} ]]; then
    dotnet build src/Pinyon.Server -c Release -v quiet --nologo -nodeReuse:false >"$scratch/build.log" 2>&1 ||
        { cat "$scratch/build.log" >&2; fail "the server does not build"; }
fi
start_node 0
start_node 1

{ printf '{"%s": "' "$KEY"; head -c "${MEGABYTES}000000" /dev/zero | tr '\0' x; printf '"}'; } >"$scratch/body"
curl -fs -o /dev/null --data-binary "@$scratch/body" "http://127.0.0.1:$HTTP_BASE/" || fail "the value was not written"
owner=$(curl -fs "http://127.0.0.1:$HTTP_BASE/explainz/default/$KEY" | grep -o 'node[01]' | head -1)
other=$((1 - ${owner#node}))
asking=${nodes[other]} url=http://127.0.0.1:$((HTTP_BASE + other))
curl -fs -o /dev/null "$url/$KEY"

echo "| readers at once | idle | above idle | a reader |"
echo "|---|---|---|---|"
for count in $READERS; do measure "$count"; done

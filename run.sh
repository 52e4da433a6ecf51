#!/usr/bin/env bash
# Starts N nodes (default 3) of one cluster on this machine, in the foreground. Ctrl-C stops them all.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"

readonly HTTP_BASE=9527 PEER_BASE=7946 MAX_NODES=64 READY_SECONDS=30
export PINYON__MEMORY=${PINYON__MEMORY:-256MB} # so that several nodes fit on one machine
export DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1 MSBUILDDISABLENODEREUSE=1

usage() {
    cat <<EOF
usage: ./run.sh [N] [FLAG ...]
       ./run.sh demo

  N        how many nodes, 1 to $MAX_NODES (default 3)
  FLAG ... goes to every node, for example --demo; ./run.sh 1 --help lists them
  demo     three nodes under load, their dashboard, and a key that kills one

Node i answers HTTP on port $HTTP_BASE + i - 1 and its peers on port $PEER_BASE + i - 1,
both on 127.0.0.1. They find each other by gossip, or as the flags say: --etcd,
--static or --members-file. With SKIP_BUILD=1 it starts what was built last.
EOF
}

fail() { echo "run.sh: $*" >&2; exit 2; }

# 1. What was asked for.
count=3 project=src/Pinyon.Server
case "${1:-}" in
    -h | --help) usage; exit 0 ;;
    '' | -*) ;;
    demo) project=bench/Pinyon.Demo; (($# == 1)) || fail "demo takes no flags" ;;
    *) count=$1; shift ;;
esac
[[ $count =~ ^[0-9]{1,3}$ ]] && ((10#$count >= 1 && 10#$count <= MAX_NODES)) ||
    fail "N is a number from 1 to $MAX_NODES, not '$count'"
count=$((10#$count))
[[ ${1:-} == -- ]] && shift
command -v dotnet >/dev/null ||
    fail "the .NET SDK is missing: install .NET 10 from your distribution or from dotnet.microsoft.com"

# 2. Whatever ends this script ends what it has started.
scratch=$(mktemp -d)
build=
pids=()
stop() {
    trap '' INT TERM
    [[ -z $build ]] || kill -TERM -- "-$build" 2>/dev/null || true
    for pid in "${pids[@]}"; do kill -TERM "$pid" 2>/dev/null || true; done
    for pid in $build "${pids[@]}"; do wait "$pid" 2>/dev/null || true; done
    rm -rf "$scratch"
}
trap stop EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

# 3. Build once, in a process group of its own, which Ctrl-C ends at once and whole.
if [[ -z ${SKIP_BUILD:-} ]]; then
    echo "Building …"
    set -m
    dotnet msbuild "$project" -restore -p:Configuration=Release -v:quiet -nologo \
        -nodeReuse:false -p:UseSharedCompilation=false </dev/null & # "dotnet build" would print a summary
    build=$!
    set +m
    wait "$build" || fail "the build failed"
    build=
fi
if [[ $project == *Demo ]]; then
    rm -r "$scratch"
    exec dotnet "$project/bin/Release/net10.0/Pinyon.Demo.dll"
fi
program=src/Pinyon.Server/bin/Release/net10.0/pinyon-server.dll
[[ -e $program ]] || fail "nothing is built yet: run it once without SKIP_BUILD"
server=(dotnet "$program")
if [[ " $* " == *" --help "* ]]; then
    "${server[@]}" --help
    exit 0
fi

# 4. Start the nodes, each with its name before every line of its log. The others join the first one.

# Puts a node's name before its lines. Outlives Ctrl-C, so that the last lines of a node are seen too.
width=$((${#count} + 4))
prefix() {
    trap '' INT
    exec sed -u "s/^/$(printf "%-${width}s" "$1")| /"
}

join=(--join "127.0.0.1:$PEER_BASE")
seen=1 # how many members the first node sees while it is the only one
if [[ " $*" =~ \ --(etcd|static|members-file)[\ =] ]]; then
    join=() seen='*'
fi

own_flags() { echo "--name node$1 --http $((HTTP_BASE + $1 - 1)) --peer-listen $((PEER_BASE + $1 - 1))"; }

start() {
    # shellcheck disable=SC2046 # the words of own_flags
    "${server[@]}" $(own_flags "$1") "${join[@]}" "${@:2}" > >(prefix "node$1") 2>&1 &
    pids+=($!)
}

# Whether a node answers /healthz, by its own name: something else may have its port; and sees so many members.
# With --tokens the answer has neither, and with --http-cert it needs TLS.
scheme=http
is_ready() {
    local answer= port=$((HTTP_BASE + $1 - 1))
    { exec 3<>"/dev/tcp/127.0.0.1/$port"; } 2>/dev/null || return 1
    printf 'GET /healthz HTTP/1.0\r\n\r\n' >&3
    IFS= read -r -d '' -t 1 answer <&3 || true
    exec 3>&-
    if [[ -z $answer ]] && answer=$(curl -sk --max-time 1 "https://127.0.0.1:$port/healthz"); then scheme=https; fi
    # shellcheck disable=SC2053 # $2 may be *
    [[ $answer == *'"status":"ready"}'* || $answer == *'"status":"ready","name":"node'$1'","members":'$2,* ]]
}

await() {
    until is_ready "$1" "$2"; do
        kill -0 "${pids[$1 - 1]}" 2>/dev/null || { sleep 0.2; fail "node$1 did not start; its log above says why"; }
        ((SECONDS < deadline)) || fail "node$1 was not ready within $READY_SECONDS s"
        sleep 0.05
    done
}

# The first one alone: what is wrong with the flags is said once.
started=$EPOCHREALTIME deadline=$((SECONDS + READY_SECONDS))
start 1 "$@"
await 1 "$seen"
for ((i = 2; i <= count; i++)); do start "$i" "$@"; done
for ((i = 1; i <= count; i++)); do await "$i" "$count"; done

took=$((${EPOCHREALTIME/./} - ${started/./}))
cat <<EOF

$count nodes are ready after $((took / 1000)) ms. Any of them answers any key; try

  curl -X POST $scheme://127.0.0.1:$HTTP_BASE/ -d '{"pine": "nut", "jays": [1, 2, 3]}'
  curl $scheme://127.0.0.1:$((HTTP_BASE + count - 1))/pine
  curl -X DELETE $scheme://127.0.0.1:$((HTTP_BASE + count / 2))/jays

Ctrl-C stops them all.

EOF

# 5. Until Ctrl-C, or until all have ended. The others go on without one that was killed or has left.
while ((${#pids[@]} > 0)); do
    wait -n "${pids[@]}" || true
    for i in "${!pids[@]}"; do
        kill -0 "${pids[i]}" 2>/dev/null && continue
        unset "pids[i]"
        others=("${!pids[@]}")
        ((${#others[@]} == 0)) || [[ -z ${join[*]} ]] || join[1]=127.0.0.1:$((PEER_BASE + others[0]))
        cat <<EOF

node$((i + 1)) has ended. To start it again, in another terminal:

  PINYON__MEMORY=$PINYON__MEMORY ${program%.dll} \\
    $(own_flags $((i + 1))) ${join[*]}$( (($# == 0)) || printf ' %q' "$@")

EOF
    done
done 2>/dev/null # where bash would say "Killed"

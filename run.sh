#!/usr/bin/env bash
# Starts N nodes (default 3) of one cluster on this machine, in the foreground. Ctrl-C stops all nodes.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"

readonly HTTP_BASE=9527 RESP_BASE=9727 PEER_BASE=7946 MAX_NODES=64 READY_SECONDS=30
export PINYON__MEMORY_BYTES=${PINYON__MEMORY_BYTES:-256MB} # so that several nodes fit on one machine
export PINYON__LOG_LEVEL=${PINYON__LOG_LEVEL:-warning} # --log-level takes precedence
export DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1 MSBUILDDISABLENODEREUSE=1

usage() {
    cat <<EOF
Usage: ./run.sh [N] [FLAG ...]
       ./run.sh demo

Builds pinyon-server and starts a cluster on 127.0.0.1.

  N         the number of nodes, 1 to $MAX_NODES (default 3)
  FLAG ...  passed to every node; "./run.sh 1 --help" lists the flags
  demo      runs three nodes under load; press a key to kill one

HTTP ports start at $HTTP_BASE, Redis ports at $RESP_BASE and peer ports at $PEER_BASE. The nodes
find each other by gossip, unless you pass --etcd, --static or --members-file.
Each entry has one replica (--replicas), and a starting node waits for a
majority of the nodes (--min-members).

--resp PORT moves the first Redis port, for example to 6379. --resp-cluster PORT
adds Redis ports for cluster mode. Each further node uses the next port.

Only warnings and errors are logged. For more, pass --log-level information.
Set SKIP_BUILD=1 to start the last build without building again.
EOF
}

fail() { echo "run.sh: $*" >&2; exit 2; }

# 1. Parse the arguments.
count=3 project=src/Pinyon.Server
case "${1:-}" in
    -h | --help) usage; exit 0 ;;
    '' | -*) ;;
    demo) project=bench/Pinyon.Demo; (($# == 1)) || fail "demo takes no flags" ;;
    *) count=$1; shift ;;
esac
[[ $count =~ ^[0-9]{1,3}$ ]] && ((10#$count >= 1 && 10#$count <= MAX_NODES)) ||
    fail "N must be a number from 1 to $MAX_NODES, not '$count'"
count=$((10#$count))
[[ ${1:-} == -- ]] && shift

# The Redis ports differ for each node, so take them out of the flags that all nodes share.
resp_base=$RESP_BASE resp_cluster_base= shared_flags=()
while (($# > 0)); do
    case $1 in
        --resp=* | --resp-cluster=*) set -- "${1%%=*}" "${1#*=}" "${@:2}" ;;
        --resp | --resp-cluster)
            [[ ${2:-} =~ ^[1-9][0-9]{0,4}$ ]] || fail "$1 takes the port of the first node, not '${2:-}'"
            if [[ $1 == --resp ]]; then resp_base=$2; else resp_cluster_base=$2; fi
            shift 2
            ;;
        *) shared_flags+=("$1"); shift ;;
    esac
done
set -- ${shared_flags[@]+"${shared_flags[@]}"}
command -v dotnet >/dev/null ||
    fail "the .NET SDK is missing: install .NET 10 from your distribution or from dotnet.microsoft.com"

# 2. Stop the build and the nodes when this script exits for any reason.
build=
pids=()
stop() {
    trap '' INT TERM
    [[ -z $build ]] || kill -TERM -- "-$build" 2>/dev/null || true
    for pid in "${pids[@]}"; do kill -TERM "$pid" 2>/dev/null || true; done
    for pid in $build "${pids[@]}"; do wait "$pid" 2>/dev/null || true; done
}
trap stop EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

# 3. Build. Analyzers are off by default (Directory.Build.props). Most of the remaining time is spent JIT-compiling the
# build tools, so one MSBuild process and one private compiler server build all projects, without JIT profiling.
# The build runs in its own process group, so that one signal stops all of its processes.
if [[ -z ${SKIP_BUILD:-} ]]; then
    echo "Building …"
    set -m
    DOTNET_TieredPGO=0 dotnet msbuild "$project" -restore -p:Configuration=Release -v:quiet -nologo -m:1 \
        -p:UseSharedCompilation=true -p:SharedCompilationId="pinyon-run-$$" </dev/null &
    build=$!
    set +m
    wait "$build" || fail "the build failed"
    kill -TERM -- "-$build" 2>/dev/null || true # stops the compiler server
    build=
fi
if [[ $project == *Demo ]]; then
    exec dotnet "$project/bin/Release/net10.0/Pinyon.Demo.dll"
fi
program=src/Pinyon.Server/bin/Release/net10.0/pinyon-server.dll
[[ -e $program ]] || fail "nothing is built yet: run it once without SKIP_BUILD"
server=(dotnet "$program")
if [[ " $* " =~ \ (--help|--help-all)\  ]]; then
    "${server[@]}" "${BASH_REMATCH[1]}"
    exit 0
fi

# 4. Start the nodes. The first node is the seed that the others join.
export PINYON__MIN_MEMBERS=${PINYON__MIN_MEMBERS:-$((count / 2 + 1))}
[[ " $*" =~ \ --?address[\ =] ]] || export PINYON__REPLICAS=${PINYON__REPLICAS:-$((count > 1))} # ignored with --address

width=$((${#count} + 4))

# Prefixes each log line with the node's name. Ignores Ctrl-C, so that the node's shutdown messages are printed too.
prefix() {
    trap '' INT
    exec sed -u "s/^/$(printf "%-${width}s" "$1")| /"
}

join=(--join "127.0.0.1:$PEER_BASE")
initial_members=1 # the member count that node1 reports before the other nodes start
if [[ " $*" =~ \ --(etcd|static|members-file)[\ =] ]]; then
    join=() initial_members='*'
fi

node_flags() {
    local offset=$(($1 - 1))
    echo "--name node$1 --http $((HTTP_BASE + offset)) --resp $((resp_base + offset))" \
        "--peer-listen $((PEER_BASE + offset))${resp_cluster_base:+ --resp-cluster $((resp_cluster_base + offset))}"
}

start() {
    # shellcheck disable=SC2046 # splits the output of node_flags into arguments
    "${server[@]}" $(node_flags "$1") "${join[@]}" "${@:2}" > >(prefix "node$1") 2>&1 &
    pids+=($!)
}

scheme=http

# Succeeds if /healthz reports that node $1 has $2 members and the status $3. Checks its name too, because another
# process may be using the port. With --tokens the response has only the status. With --http-cert the port needs TLS.
has_status() {
    local response='' port=$((HTTP_BASE + $1 - 1))
    { exec 3<>"/dev/tcp/127.0.0.1/$port"; } 2>/dev/null || return 1
    printf 'GET /healthz HTTP/1.0\r\n\r\n' >&3
    IFS= read -r -d '' -t 1 response <&3 || true
    exec 3>&-
    if [[ -z $response ]] && response=$(curl -sk --max-time 1 "https://127.0.0.1:$port/healthz"); then scheme=https; fi
    # shellcheck disable=SC2053 # $2 and $3 may be patterns
    [[ $response == *'"status":"'$3'"}'* || $response == *'"status":"'$3'","name":"node'$1'","members":'$2,* ]]
}

# Checks the processes of all nodes, because node $1 cannot reach $2 members after another node has exited.
wait_for() {
    local node
    until has_status "$@"; do
        for ((node = 1; node <= ${#pids[@]}; node++)); do
            kill -0 "${pids[node - 1]}" 2>/dev/null && continue
            sleep 0.2
            fail "node$node did not start; see the error above"
        done
        ((SECONDS < deadline)) || fail "node$1 was not ready within $READY_SECONDS s"
        sleep 0.05
    done
}

# Start the first node alone, so that an invalid flag is reported only once.
deadline=$((SECONDS + READY_SECONDS))
start 1 "$@"
wait_for 1 "$initial_members" '+([a-z])'
for ((i = 2; i <= count; i++)); do start "$i" "$@"; done
for ((i = 1; i <= count; i++)); do wait_for "$i" "$count" ready; done

ready="$count nodes are ready. Any node serves any key."
((count > 1)) || ready="1 node is ready."
node_option= tls_option=
[[ $scheme == http ]] || node_option=" --node $scheme://127.0.0.1:$HTTP_BASE" tls_option=" --tls"
cat <<EOF

$ready In another terminal, try:

  curl -X PUT $scheme://127.0.0.1:$HTTP_BASE/v1/groups/default/keys/pine -d nut
  curl $scheme://127.0.0.1:$((HTTP_BASE + count - 1))/v1/groups/default/keys/pine
  redis-cli$tls_option -p $resp_base get pine
  curl -X DELETE $scheme://127.0.0.1:$((HTTP_BASE + count / 2))/v1/groups/default/keys/pine
  ./pinyon.sh members$node_option

Dashboard: $scheme://127.0.0.1:$HTTP_BASE/ui/
Press Ctrl-C to stop the cluster.

EOF

# 5. Wait for Ctrl-C, or until all nodes have exited. When one node exits, the others keep running.
while ((${#pids[@]} > 0)); do
    wait -n "${pids[@]}" || true
    for i in "${!pids[@]}"; do
        kill -0 "${pids[i]}" 2>/dev/null && continue
        unset "pids[i]"
        others=("${!pids[@]}")
        ((${#others[@]} == 0)) || [[ -z ${join[*]} ]] || join[1]=127.0.0.1:$((PEER_BASE + others[0]))
        cat <<EOF

node$((i + 1)) has exited. To restart it, run this command in another terminal:

  PINYON__MEMORY_BYTES=$PINYON__MEMORY_BYTES PINYON__REPLICAS=${PINYON__REPLICAS:-} \\
    PINYON__MIN_MEMBERS=$PINYON__MIN_MEMBERS ${program%.dll} \\
    $(node_flags $((i + 1))) ${join[*]}$( (($# == 0)) || printf ' %q' "$@")

EOF
    done
done 2>/dev/null # hides the "Killed" message of bash

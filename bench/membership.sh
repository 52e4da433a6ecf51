#!/usr/bin/env bash
# How soon members know of each other, of a death and of the end of a split, what that costs an idle node, and what
# copies save. Everything runs in a network of its own, so it needs root, or 'unshare -rn' around it.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

readonly ROUNDS=${ROUNDS:-3} IDLE_SECONDS=${IDLE_SECONDS:-30} SPLIT_SECONDS=${SPLIT_SECONDS:-90} KEYS=${KEYS:-3000}
readonly HTTP=21000 PEER=22000

if [[ ${1-} == -* ]]; then
    cat >&2 <<EOT
usage: bench/membership.sh [start] [kill] [idle] [copies] [split]

Uses what is built in Release; NATIVE=1 measures the executable that './build.sh native' makes. ROUNDS (3),
IDLE_SECONDS (30), SPLIT_SECONDS (90) and KEYS (3000) in the environment make it shorter or longer.
EOT
    exit 2
fi
if [[ -z ${PINYON_OWN_NETWORK-} ]]; then
    PINYON_OWN_NETWORK=1 exec unshare -n -- bench/membership.sh "$@"
fi
ip link set lo up

server=(dotnet src/Pinyon.Server/bin/Release/net10.0/pinyon-server.dll)
[[ -z ${NATIVE-} ]] || server=(artifacts/native/pinyon-server)
scratch=$(mktemp -d)
declare -A pids=() address=() at=()   # by number of the node; `at` is the process whose network it is in
stop() {
    kill -KILL "${pids[@]}" 2>/dev/null || true
    wait "${pids[@]}" 2>/dev/null || true
    pids=()
}
trap 'stop; kill "${at[@]}" 2>/dev/null || true; rm -rf "$scratch"' EXIT

end() {   # number of a node: kills it
    kill -KILL "${pids[$1]}"
    wait "${pids[$1]}" 2>/dev/null || true
}
milliseconds() { echo $((${EPOCHREALTIME/./} / 1000)); }
enter() {   # number of the node: `via` runs a command where it is
    via=()
    [[ -z ${at[$1]-} ]] || via=(nsenter -t "${at[$1]}" -n --)
}
seeds() {   # numbers of nodes
    local number all=()
    for number in "$@"; do all+=("${address[$number]:-127.0.0.1}:$((PEER + number))"); done
    (IFS=, && echo "${all[*]}")
}
start() {   # number of the node, more options; does not wait for it
    local number=$1
    shift
    enter "$number"
    "${via[@]}" "${server[@]}" --name "node$number" --http "$((HTTP + number))" --peer-listen "$(seeds "$number")" \
        --insecure-peers on --memory 64MB "$@" >>"$scratch/node$number" 2>&1 &
    pids[$number]=$!
}
agree() {   # numbers of nodes: whether they are all that each of them sees
    local number
    for number in "$@"; do
        enter "$number"
        "${via[@]}" curl -s "http://127.0.0.1:$((HTTP + number))/healthz" | grep -o '"members".*"ring":"[^"]*"' ||
            echo nothing
    done | sort -u >"$scratch/views"
    [[ $(wc -l <"$scratch/views") == 1 ]] && grep -q "\"members\":$#," "$scratch/views"
}
until_they_agree() {   # numbers of nodes: prints the milliseconds
    local began
    began=$(milliseconds)
    until agree "$@"; do sleep 0.02; done
    echo $(($(milliseconds) - began))
}

measure_start() {   # number of the first node that is started; all ten are named as seeds
    local round number began
    for ((round = 0; round < ROUNDS; round++)); do
        began=$(milliseconds)
        for ((number = $1; number <= 10; number++)); do start "$number" --join "$(seeds {1..10})"; done
        until_they_agree $(seq "$1" 10) >/dev/null
        echo "start: nodes $1 to 10 have one view $(($(milliseconds) - began)) ms after the first was started"
        stop
    done
}
measure_kill() {   # number of nodes
    local round number
    for ((number = 1; number <= $1; number++)); do start "$number" --join "$(seeds 1 2)"; done
    until_they_agree $(seq "$1") >/dev/null
    for ((round = 0; round < ROUNDS; round++)); do
        sleep "0.$((RANDOM % 10))"
        end "$1"
        echo "kill: the last of $1 members knows after $(until_they_agree $(seq $(($1 - 1)))) ms"
        start "$1" --join "$(seeds 1 2)"
        until_they_agree $(seq "$1") >/dev/null
    done
    stop
}
cpu() { cat /proc/"${pids[$1]}"/task/*/schedstat | awk '{ sum += $1 } END { printf "%d", sum / 1000 }'; }
measure_idle() {
    local number before=() names=([1]=gossip [2]=gossip [3]=gossip [4]=static [5]=static [6]=static [7]=alone)
    for number in 1 2 3; do start "$number" --join "$(seeds 1 2 3)"; done
    for number in 4 5 6; do
        start "$number" --static "node4=$(seeds 4),node5=$(seeds 5),node6=$(seeds 6)"
    done
    start 7
    until_they_agree 1 2 3 >/dev/null
    until_they_agree 4 5 6 >/dev/null
    sleep 15   # until what is done once after the start is over
    for number in {1..7}; do before[number]=$(cpu "$number"); done
    sleep "$IDLE_SECONDS"
    for number in {1..7}; do
        awk -v name="${names[number]}" -v used=$(($(cpu "$number") - before[number])) -v seconds="$IDLE_SECONDS" '
            /^Rss(Anon|Shmem)/ { kilobytes += $2 }
            END { printf "idle: %s: %.2f %% of a core, %.1f MB\n", name, used / seconds / 10000, kilobytes / 1024 }
        ' "/proc/${pids[$number]}/status"
    done
    stop
}
found() {   # number of the node, name of the keys: how many it answers
    curl -s -o /dev/null -w '%{http_code}\n' "http://127.0.0.1:$((HTTP + $1))/$2-[1-$KEYS]" | grep -c 200 || true
}
write() {   # number of the node, name of the keys
    seq "$KEYS" | awk -v name="$2" '{ printf "%s\"%s-%d\":%d", (NR > 1 ? "," : "{"), name, $1, $1 } END { print "}" }' |
        curl -sf --data-binary @- "http://127.0.0.1:$((HTTP + $1))/" >/dev/null
}
measure_copies() {
    local number options=(--groups 'default;replicas=1' --join "$(seeds 1 2 3)")
    for number in 1 2 3; do start "$number" "${options[@]}"; done
    until_they_agree 1 2 3 >/dev/null
    write 1 before
    end 3
    write 1 during
    echo "copies: of $KEYS written before the kill, $(found 2 before) are found at once;" \
        "of $KEYS written during it, $(found 2 during)"
    [[ $1 == soon ]] || until_they_agree 1 2 >/dev/null
    start 3 "${options[@]}"
    until curl -sf "http://127.0.0.1:$((HTTP + 3))/healthz" >/dev/null; do sleep 0.02; done
    echo "copies: the owner is back ($1): $(found 3 before) and $(found 3 during) through it," \
        "$(found 1 before) and $(found 1 during) through another"
    stop
}
measure_split() {
    local number other
    echo 1 >/proc/sys/net/ipv4/ip_forward
    for number in 1 2 3; do
        unshare -n -- sleep infinity &
        at[$number]=$!
        until [[ $(readlink "/proc/${at[$number]}/ns/net") != $(readlink /proc/self/ns/net) ]]; do sleep 0.01; done
        address[$number]=10.77.$number.2
        ip link add "host$number" type veth peer name router netns "${at[$number]}"
        ip addr add "10.77.$number.1/24" dev "host$number"
        ip link set "host$number" up
        enter "$number"
        "${via[@]}" sh -ec "ip link set lo up; ip addr add 10.77.$number.2/24 dev router; ip link set router up
            ip route add default via 10.77.$number.1"
    done
    for number in 1 2 3; do start "$number" --join "$(seeds 1 2 3)"; done
    until_they_agree 1 2 3 >/dev/null
    for other in 1 2; do
        ip rule add pref 100 iif host3 to "10.77.$other.2" blackhole
        ip rule add pref 100 iif "host$other" to 10.77.3.2 blackhole
    done
    sleep "$SPLIT_SECONDS"
    agree 1 2 && agree 3 || echo "split: the sides have not noticed it"
    while ip rule del pref 100 2>/dev/null; do :; done
    echo "split: one view $(until_they_agree 1 2 3) ms after $SPLIT_SECONDS s"
    stop
}

for each in ${*:-start kill idle copies split}; do
    case $each in
        start) measure_start 1 && measure_start 2 ;;
        kill) measure_kill 3 && measure_kill 10 ;;
        copies) measure_copies soon && measure_copies late ;;
        idle | split) "measure_$each" ;;
        *) echo "There is no '$each': see --help." >&2 && exit 2 ;;
    esac
done

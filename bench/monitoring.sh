#!/usr/bin/env bash
# What /metrics and --otlp cost the native executable: its start, its memory when idle, and the CPU of an HTTP get.
# Needs ./build.sh native, curl and wrk. No collector listens, so exports are encoded and then refused.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

readonly URL=http://127.0.0.1:19827 ROUNDS=${ROUNDS:-7}
scratch=$(mktemp -d) pid=
trap '[[ -z $pid ]] || kill "$pid"; rm -r "$scratch"' EXIT

ticks() { awk '{ print $14 + $15 }' "/proc/$pid/stat"; }
median() { sort -g "$scratch/$1" | sed -n "$(((ROUNDS + 1) / 2))p"; }

# measure CASE [FLAG]...
measure() {
    local began=${EPOCHREALTIME/./} before requests
    artifacts/native/pinyon-server --http "${URL##*:}" --peer-listen 18256 --memory 64MB "${@:2}" >/dev/null &
    pid=$!
    until curl -sfo /dev/null "$URL/healthz/ready"; do kill -0 "$pid"; done
    echo $(((${EPOCHREALTIME/./} - began) / 1000)) >>"$scratch/$1.start"
    [[ $1 != scraped ]] || curl -sfo /dev/null "$URL/metrics"
    sleep 2
    awk '/^VmRSS/ { printf "%.1f\n", $2 / 1024 }' "/proc/$pid/status" >>"$scratch/$1.memory"
    curl -sf "$URL" -d '{"pine": "nut"}'
    before=$(ticks)
    requests=$(wrk -t1 -c32 -d2s "$URL/pine" | awk '/requests in/ { print $1 }')
    echo $((($(ticks) - before) * 10000000 / requests)) >>"$scratch/$1.cpu"
    kill "$pid" && wait "$pid"
    pid=
}

for ((round = 0; round < ROUNDS; round++)); do
    measure unwatched
    measure scraped
    measure otlp --otlp http://127.0.0.1:1
done
echo "| medians of $ROUNDS | start until ready, ms | idle VmRSS, MB | CPU of a get, ns |"
echo "|---|--:|--:|--:|"
for name in unwatched scraped otlp; do
    echo "| $name | $(median $name.start) | $(median $name.memory) | $(median $name.cpu) |"
done

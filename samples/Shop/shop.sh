#!/usr/bin/env bash
# Runs three instances of the shop on SQLite, and sends them customers. samples/Shop/README.md uses this script.
set -eo pipefail # without -u, under which bash 3.2 refuses empty arrays
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

readonly sample=$PWD/samples/Shop data=$PWD/artifacts/shop ports=(5001 5002 5003)

usage() {
    cat <<'TEXT'
Usage: shop.sh start [SETTING...] | visit | deploy | crash | stop

  start   builds the shop and starts three instances, replacing running ones
  visit   requests 100 pages twice from each instance, and counts the queries
  deploy  restarts the instances one at a time
  crash   kills the third instance
  stop    stops all instances

Settings: --Cache Pinyon (the default), PinyonAutomatic, Microsoft, FusionCache
or None, and --Pinyon:KEY VALUE. PinyonAutomatic uses no hand-written tags.
Microsoft and FusionCache need Redis on port 6379.
The database and the logs are in artifacts/shop.
TEXT
}

fail() {
    echo "$1" >&2
    exit 1
}

get() {
    curl --silent --fail --noproxy '*' --max-time 30 "http://127.0.0.1:$1"
}

# Usage: status PORT FIELD
# Prints a number from the instance's /status, or nothing if the instance is not running.
status() {
    { get "$1/status" || true; } | sed -nE "/^\{\"processId\":[0-9]+,\"queries\"/ s/.*\"$2\":([0-9]+).*/\1/p"
}

start_instance() {
    local port=$1 setting settings=() deadline=$((SECONDS + 120))
    while IFS= read -r setting; do settings+=("$setting"); done <"$data/settings"
    dotnet "${SHOP_PROGRAM:-$sample/bin/Release/net11.0/Shop.dll}" --urls "http://127.0.0.1:$port" \
        --environment Development --contentRoot "$sample" --ConnectionStrings:Sqlite "Data Source=$data/shop.db" \
        "${settings[@]}" </dev/null >"$data/$port.log" 2>&1 &
    until get "$port/healthz/ready" >/dev/null; do
        if ((SECONDS > deadline)) || ! kill -0 $! 2>/dev/null; then
            fail "The instance on port $port did not become ready. See artifacts/shop/$port.log."
        fi
        sleep 0.2
    done
    echo "Ready: http://127.0.0.1:$port"
}

# Usage: stop_instance PORT SIGNAL
stop_instance() {
    local process
    process=$(status "$1" processId)
    [[ -n $process ]] || return 0
    kill "-$2" "$process"
    while [[ $(ps -o stat= -p "$process") == [!Z]* ]]; do sleep 0.1; done
}

stop() {
    for port in "${ports[@]}"; do stop_instance "$port" TERM; done
}

start() {
    stop
    mkdir -p "$data"
    if [[ -z $SHOP_PROGRAM ]]; then
        echo "Building the shop" >&2
        dotnet build "$sample" -c Release -v quiet --nologo --disable-build-servers -clp:NoSummary >&2
    fi
    printf '%s\n' --Cache Pinyon "$@" >"$data/settings"
    for port in "${ports[@]}"; do start_instance "$port"; done
}

deploy() {
    [[ -f $data/settings ]] || fail "The shop is not running. Run: shop.sh start"
    for port in "${ports[@]}"; do
        stop_instance "$port" TERM
        start_instance "$port"
    done
}

visit() {
    local before pages=0 queries=0
    for port in "${ports[@]}" "${ports[@]}"; do
        before=$(status "$port" queries)
        [[ -n $before ]] || continue
        pages=$((pages + $(get "$port/products/[1-100]" | grep -c '<h1>')))
        queries=$((queries + $(status "$port" queries) - before))
    done
    ((pages > 0)) || fail "The shop is not running. Run: shop.sh start"
    echo "Pages served: $pages. Database queries: $queries."
}

case $1 in
    start) start "${@:2}" ;;
    visit | deploy | stop) "$1" ;;
    crash) stop_instance "${ports[2]}" KILL ;;
    -h | --help) usage ;;
    *) usage >&2 && exit 2 ;;
esac

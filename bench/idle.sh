#!/usr/bin/env bash
# What an embedded node costs an idle web application, in memory and CPU.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

readonly FIRST_PORT=19840 SETTLE_SECONDS=${SETTLE_SECONDS:-60} IDLE_SECONDS=${IDLE_SECONDS:-60}
export DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1

if (($# > 0)); then
    cat <<EOT
usage: bench/idle.sh

Uses what is built in Release. Runs the application of "dotnet new web" five times at once: without a node, with a node
that is alone, and as three members of a cluster. Each answers one request, rests for SETTLE_SECONDS (60), and is then
measured for IDLE_SECONDS (60).
EOT
    exit 2
fi

scratch=$(mktemp -d)
pids=() titles=() before=()
trap 'kill "${pids[@]}" 2>/dev/null; wait; rm -rf "$scratch"' EXIT

build() {
    dotnet new web --no-restore --output "$scratch/App" >/dev/null
    dotnet add "$scratch/App" reference src/Pinyon.AspNetCore >/dev/null
    cat >"$scratch/App/Program.cs" <<'EOT'
using Pinyon;

var builder = WebApplication.CreateBuilder(args);
if (builder.Configuration["node"] == "yes") AddNode();   // without it, no assembly of Pinyon is loaded
var app = builder.Build();
app.MapGet("/", () => "Hello World!");
app.Run();

void AddNode() => builder.AddPinyon();
EOT
    dotnet build "$scratch/App" -c Release -v quiet -nodeReuse:false -p:BuildProjectReferences=false >&2
}

# start TITLE [ARGUMENT]...
start() {
    local url=http://127.0.0.1:$((FIRST_PORT + ${#pids[@]}))
    dotnet "$scratch/App/bin/Release/net10.0/App.dll" --contentRoot "$scratch/App" --urls "$url" "${@:2}" >/dev/null &
    pids+=($!) titles+=("$1")
    curl --silent --fail --retry 60 --retry-delay 1 --retry-connrefused "$url" >/dev/null
}

ticks() { awk '{ print $14 + $15 }' "/proc/$1/stat"; }
megabytes() { awk "/^($2):/ { sum += \$2 } END { printf \"%.1f\", sum / 1024 }" "/proc/$1/status"; }

build
start "without a node"
start "a node that is alone" --node yes
for i in 1 2 3; do start "member $i of 3" --node yes --Pinyon:JoinLocal true; done
sleep "$SETTLE_SECONDS"
for pid in "${pids[@]}"; do before+=("$(ticks "$pid")"); done
sleep "$IDLE_SECONDS"

echo "| application | private MB | resident MB | % of a core |"
echo "|---|--:|--:|--:|"
for i in "${!pids[@]}"; do
    pid=${pids[i]}
    cpu=$(awk "BEGIN { printf \"%.2f\", 100 * ($(ticks "$pid") - ${before[i]}) / $(getconf CLK_TCK) / $IDLE_SECONDS }")
    echo "| ${titles[i]} | $(megabytes "$pid" 'RssAnon|RssShmem') | $(megabytes "$pid" VmRSS) | $cpu |"
done

#!/usr/bin/env bash
# Runs the pinyon command from this clone, and builds it first if its sources have changed. See docs/server/cli.md.
set -euo pipefail
root=$(dirname "$(realpath "${BASH_SOURCE[0]}")")

export DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1 MSBUILDDISABLENODEREUSE=1
export PINYON_NODE=${PINYON_NODE:-127.0.0.1:9527} # the first node of ./run.sh
readonly output=$root/src/Pinyon.Cli/bin/Release/net11.0
readonly stamp=$output/.built

has_changed() {
    [[ -n $(find "$root"/Directory.*.props "$root"/src/{Pinyon.Cli,Pinyon.Server/Rest/Contracts,Pinyon} \
        \( -name bin -o -name obj \) -prune -o -type f -newer "$stamp" -print) ]]
}

if ! command -v dotnet >/dev/null; then
    echo "pinyon.sh: the .NET 11 SDK is missing: see https://dotnet.microsoft.com/download/dotnet/11.0" >&2
    exit 6
fi
if [[ ! -e $stamp ]] || has_changed; then
    echo "Building the pinyon command …" >&2
    DOTNET_TieredPGO=0 dotnet msbuild "$root/src/Pinyon.Cli" -restore -p:Configuration=Release -v:quiet -nologo \
        -p:UseSharedCompilation=false </dev/null >&2 || exit 6
    touch "$stamp"
fi
exec dotnet "$output/Pinyon.Cli.dll" "$@"

#!/usr/bin/env bash
# Runs the pinyon-server that ./run.sh has built. Unlike the build's own launcher, it finds .NET wherever "dotnet" is.
set -euo pipefail
program=$(dirname "$(realpath "${BASH_SOURCE[0]}")")/src/Pinyon.Server/bin/Release/net11.0/pinyon-server.dll

if [[ ! -e $program ]]; then
    echo "pinyon-server: nothing is built yet: run ./run.sh once" >&2
    exit 2
fi
exec dotnet "$program" "$@"

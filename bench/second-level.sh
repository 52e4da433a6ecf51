#!/usr/bin/env bash
# Compares IDistributedCache over three processes of Pinyon with Microsoft's over a local redis-server.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
export DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1 MSBUILDDISABLENODEREUSE=1

usage() {
    cat <<EOT
usage: bench/second-level.sh

Builds in Release (NO_BUILD=1: uses what is built). One of three nodes reads the keys of the other two, without hot
copies, in turns with the same keys in a redis-server, for 32 callers and for one. Prints markdown; takes 50 s.

ROUNDS (9) and BYTES (100, of a value) in the environment change it.
EOT
}

case "${1-}" in
    '') ;;
    -h | --help) usage; exit 0 ;;
    *) usage >&2; exit 2 ;;
esac
command -v redis-server >/dev/null || { echo "second-level.sh: redis-server is not installed" >&2; exit 1; }
[[ -n ${NO_BUILD-} ]] || dotnet build bench/Pinyon.Benchmarks -c Release --nologo -v quiet >&2

printf '# Second-level gets\n\n%s, %s processors, load %s, %s.\n' \
    "$(date +%F)" "$(nproc)" "$(cut -d ' ' -f 1 /proc/loadavg)" "$(redis-server --version | cut -d ' ' -f 1-3)"
exec bench/Pinyon.Benchmarks/bin/Release/net10.0/Pinyon.Benchmarks second-level "${ROUNDS:-9}" "${BYTES:-100}"

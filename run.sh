#!/usr/bin/env bash
# Builds pinyon-server and runs it with --local-cluster. Must work in bash 3.2, the version of macOS.
set -eo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"

export DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1 MSBUILDDISABLENODEREUSE=1

usage() {
    cat <<TEXT
Usage: ./run.sh [N] [FLAG ...]
       ./run.sh tour
       ./run.sh demo

Builds and runs "pinyon-server --local-cluster N FLAG ...". The nodes have the
sample group "scores", unless you pass "--demo off".

  N         the number of nodes (default 3)
  FLAG ...  passed to every node; "./run.sh 1 --help-all" lists the flags
  tour      shows and checks the main ideas on real processes, in about a minute
  demo      runs a shop with three caching mistakes; press a key to kill a node

Set SKIP_BUILD=1 to start the last build without building again.
TEXT
}

fail() { echo "run.sh: $*" >&2; exit 2; }

project=src/Pinyon.Server program=pinyon-server arguments=(--local-cluster 3)
case $1 in
    -h | --help) usage; exit 0 ;;
    '' | -*) ;;
    tour)
        (($# == 1)) || fail "tour takes no flags"
        project=samples/Tour program=Tour arguments=()
        shift
        ;;
    demo)
        (($# == 1)) || fail "demo takes no flags"
        project=bench/Pinyon.Demo program=Pinyon.Demo arguments=()
        shift
        ;;
    *) arguments=(--local-cluster "$1"); shift ;;
esac
[[ $1 != -- ]] || shift
command -v dotnet >/dev/null ||
    fail "the .NET 11 SDK is missing: see https://dotnet.microsoft.com/download/dotnet/11.0"

# Most of the build time is spent JIT-compiling the build tools, so one MSBuild process and one private compiler server
# build all projects, without JIT profiling. They run in their own process group, so that one signal stops both.
if [[ -z $SKIP_BUILD ]]; then
    stop_build() { kill -TERM -- "-$!" 2>/dev/null || true; }
    trap stop_build EXIT
    trap 'exit 130' INT
    trap 'exit 143' TERM
    echo "Building …"
    set -m
    DOTNET_TieredPGO=0 dotnet msbuild "$project" -restore -p:Configuration=Release -v:quiet -nologo -m:1 \
        -p:UseSharedCompilation=true -p:SharedCompilationId="pinyon-run-$$" </dev/null &
    set +m
    wait $! || fail "the build failed"
    stop_build
fi

program=$project/bin/Release/net11.0/$program.dll
[[ -e $program ]] || fail "nothing is built yet: run it once without SKIP_BUILD"
exec dotnet "$program" "${arguments[@]}" "$@"

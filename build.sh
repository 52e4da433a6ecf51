#!/usr/bin/env bash
# Publishes what is not built by `dotnet build`. `./build.sh --help` says more.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"

export DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1 MSBUILDDISABLENODEREUSE=1
readonly output=artifacts/native/pinyon-server

usage() {
    cat <<TEXT
Usage: ./build.sh native [-p:PinyonSql=false]
       ./build.sh packages

Publishes pinyon-server as one native executable, which needs no .NET, to
$output, and prints its size. It takes a minute or two, and a C compiler
(clang or gcc) with the headers of zlib. -p:PinyonSql=false leaves the database
drivers out, for a smaller file. "packages" only fetches what the build needs,
so that it works without a network.
TEXT
}

native() {
    if ! command -v clang gcc >/dev/null; then
        echo "There is no C compiler: install clang or gcc." >&2
        return 1
    fi
    # Intermediate files have a folder of their own, because an ordinary build references other packages.
    dotnet publish src/Pinyon.Server -c Release --use-current-runtime --nologo -v quiet -nodeReuse:false \
        -p:PublishAot=true -p:IlcFoldIdenticalMethodBodies=true -p:Http3Support=false -p:UseSharedCompilation=false \
        --artifacts-path artifacts/native/build \
        -o artifacts/native/publish "$@"
    mv artifacts/native/publish/pinyon-server "$output"
    echo "$output: $(($(stat -c %s "$output") >> 10)) KB"
}

packages() {
    dotnet restore src/Pinyon.Server --use-current-runtime -v quiet -nodeReuse:false -p:PublishAot=true \
        -p:SelfContained=true --artifacts-path artifacts/native/build
}

case ${1-} in
    native) native "${@:2}" ;;
    packages) packages ;;
    -h | --help) usage ;;
    *) usage >&2 && exit 2 ;;
esac

#!/usr/bin/env bash
# Builds the release artifacts: the native executables, the NuGet packages and the documentation site.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"

export DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1 MSBUILDDISABLENODEREUSE=1
readonly output=artifacts/native

usage() {
    cat <<TEXT
Usage: ./build.sh native [-p:PinyonSql=false] | native-cli | restore-native | pack [FOLDER] | precompile [RID] | docs

  native          pinyon-server and pinyon as executables that need no .NET, in
                  $output, and the library liblua54 for the server's
                  scripts. Needs clang or gcc, and zlib's headers.
                  -p:PinyonSql=false omits the database drivers.
  native-cli      only pinyon, the command-line client
  restore-native  downloads the packages for "native", for a later offline build.
                  Takes the same options.
  pack            the NuGet packages of the libraries and of both .NET tools, by
                  default in artifacts/packages
  precompile      a step of "pack": the libraries as ReadyToRun code for one
                  platform, by default this machine's, in artifacts/precompiled
  docs            the guides and the API reference, in artifacts/docs/site
TEXT
}

# Copies its input, and prints the elapsed time after every 30 s without input.
show_progress() {
    local line
    while IFS= read -r -t 30 line || { (($? > 128)) && line="Still compiling after $SECONDS s"; }; do echo "$line"; done
    cat # bash 3.2 cannot tell a timeout from the end of the input
}

# Usage: publish_native PROJECT ASSEMBLY NAME [OPTION...]
publish_native() {
    if ! command -v clang gcc >/dev/null; then
        echo "There is no C compiler: install clang or gcc." >&2
        return 1
    fi
    echo "Compiling $3"
    # Intermediate files have a folder of their own, because an ordinary build references other packages.
    dotnet publish "src/$1" -c Release --use-current-runtime --nologo -v quiet -nodeReuse:false \
        -p:PublishAot=true -p:IlcFoldIdenticalMethodBodies=true -p:Http3Support=false -p:UseSharedCompilation=false \
        --artifacts-path artifacts/native/build \
        -o artifacts/native/publish "${@:4}" | show_progress
    mv "artifacts/native/publish/$2" "$output/$3"
    echo "$output/$3: $(($(wc -c <"$output/$3") >> 10)) KB"
}

native_cli() {
    publish_native Pinyon.Cli Pinyon.Cli pinyon "$@"
}

native() {
    echo "On two cores, the native build takes up to ten minutes."
    publish_native Pinyon.Server pinyon-server pinyon-server "$@"
    mv artifacts/native/publish/liblua54.* "$output"
    native_cli "$@"
}

restore_native() {
    local project
    for project in src/Pinyon.Server src/Pinyon.Cli; do
        dotnet restore $project --use-current-runtime -v quiet -nodeReuse:false -p:PublishAot=true \
            -p:SelfContained=true --artifacts-path artifacts/native/build "$@"
    done
}

precompile() {
    local platform=${1-current}
    dotnet publish deploy/precompile -p:PrecompileFor="$platform" -v quiet --disable-build-servers \
        -o "artifacts/precompiled/$platform"
}

pack() {
    local packages=${1-artifacts/packages} platform
    for platform in linux-x64 linux-arm64 win-x64; do
        echo "Precompiling the libraries for $platform"
        precompile $platform
    done
    echo "Packing the libraries and the tools pinyon and pinyon-server"
    dotnet pack src/Libraries.slnf -v quiet -o "$packages" -p:PrecompiledFolder="$PWD/artifacts/precompiled"
    dotnet pack src/Pinyon.Cli -v quiet -o "$packages"
    dotnet pack src/Pinyon.Server -v quiet -o "$packages"
    ls "$packages"/*.nupkg
}

# DocFX reads the compiled assemblies and their XML comments, and needs all referenced assemblies beside them.
docs() {
    rm -rf artifacts/docs
    dotnet build src/Libraries.slnf -v quiet -p:OutputPath="$PWD/artifacts/docs/assemblies" \
        -p:CopyLocalLockFileAssemblies=true
    dotnet tool restore
    dotnet docfx docfx.json --logLevel warning --warningsAsErrors # such as a dead link or anchor
    cp artifacts/docs/site/README.html artifacts/docs/site/index.html
    echo "To read the documentation, run: dotnet docfx serve artifacts/docs/site"
}

case ${1-} in
    native) native "${@:2}" ;;
    native-cli) native_cli "${@:2}" ;;
    restore-native) restore_native "${@:2}" ;;
    pack) pack "${@:2}" ;;
    precompile) precompile "${@:2}" ;;
    docs) docs ;;
    -h | --help) usage ;;
    *) usage >&2 && exit 2 ;;
esac

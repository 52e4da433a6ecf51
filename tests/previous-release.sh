#!/usr/bin/env bash
# Builds the previous release from git for the upgrade tests: its server, and today's tests/Pinyon.UpgradeApp with its
# libraries. The last line of the output is the folder of that release. A later run reuses the build.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

# CONTRIBUTING.md#releases says when to change this.
readonly revision=f8a76cc5b8193e0df03e96e4af6a35b87c5178c2

readonly folder=$PWD/artifacts/previous-release/$revision application=tests/Pinyon.UpgradeApp
readonly record=$folder/built-application

extract() {
    if ! git cat-file -e "$revision^{commit}"; then
        echo "This clone lacks the previous release, $revision. If it is shallow, run: git fetch --unshallow" >&2
        return 1
    fi
    rm -rf artifacts/previous-release
    mkdir -p "$folder.partial"
    git archive "$revision" | tar --extract --directory "$folder.partial"

    # The release is built with this clone's SDK.
    cp global.json "$folder.partial"
    mv "$folder.partial" "$folder"
}

# Without the first two properties, the programs would report the revision of the enclosing clone. An advisory that
# appeared after the release must not fail its build.
build() {
    DOTNET_TieredPGO=0 dotnet build "$folder/$1" -c Release -v quiet --nologo -nodeReuse:false \
        -p:EnableSourceControlManagerQueries=false -p:SourceRevisionId="$revision" -p:NuGetAudit=false
}

[[ -d $folder ]] || extract

sources=("$application"/*.cs "$application"/*.csproj)
checksum=$(cat "${sources[@]}" | cksum)
if [[ ! -f $record || $(<"$record") != "$checksum" ]]; then
    rm -rf "$record" "${folder:?}/$application"
    mkdir "$folder/$application"
    cp "${sources[@]}" "$folder/$application"
    build src/Pinyon.Server
    build "$application"
    echo "$checksum" >"$record"
fi
echo "$folder"

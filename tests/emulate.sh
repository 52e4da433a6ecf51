#!/usr/bin/env bash
# Runs a .NET program on another platform: for Windows under Wine, or for Linux arm64 under QEMU.
set -euo pipefail
tools=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)/artifacts/test-tools/emulation

export DOTNET_EnableWriteXorExecute=0 DOTNET_EnableDiagnostics=0
export DOTNET_GCHeapHardLimit=0x80000000 # Both emulators keep a record of each page that the heap reserves.
case ${1-} in
    win-x64) WINEPREFIX=$HOME/.cache/pinyon-wine WINEDEBUG=-all exec wine "$tools/$1/dotnet.exe" "${@:2}" ;;
    linux-arm64)
        exec qemu-aarch64 -cpu cortex-a72 -L /usr/aarch64-linux-gnu -E "LD_LIBRARY_PATH=$tools/openssl/lib" \
            "$tools/$1/dotnet" "${@:2}"
        ;;
    *) echo 'Usage, after "tests/setup.sh release": tests/emulate.sh win-x64|linux-arm64 PROGRAM.dll ...' >&2 ;;
esac
exit 2

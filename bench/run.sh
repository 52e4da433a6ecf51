#!/usr/bin/env bash
# Runs the benchmarks and writes the benchmark page in docs/reference. See --help and bench/README.md.
exec python3 -B "$(dirname "${BASH_SOURCE[0]}")/driver" "$@"

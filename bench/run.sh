#!/usr/bin/env bash
# Runs the benchmarks and writes docs/reference/benchmarks.md. See --help and bench/README.md.
exec python3 -B "$(dirname "${BASH_SOURCE[0]}")/driver" "$@"

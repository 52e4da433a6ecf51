#!/usr/bin/env python3
"""Downloads the public request traces, and converts them for Pinyon.HitRates and the eviction tests.

Keys are numbered in the order of their first appearance. An output file is a gzip stream with one LEB128 number per
request: the zigzag-encoded difference from the previous request's key number, or from its value size.
"""

import argparse
import gzip
import hashlib
import json
import lzma
import struct
import sys
import urllib.request
from functools import partial
from pathlib import Path

GITHUB = "https://raw.githubusercontent.com"
CAFFEINE = (f"{GITHUB}/ben-manes/caffeine/ccef95542a9181182a60f5c6c33d2a0642c73574"
            "/simulator/src/main/resources/com/github/benmanes/caffeine/cache/simulator/parser")
OTTER = f"{GITHUB}/maypok86/otter/af06af4766b57d529115252942c424fa72d54e26/benchmarks/simulator/trace"
CLOUDPHYSICS = (f"{GITHUB}/1a1a11a/libCacheSim/aa0fc40914b2b786f4b9f4dafb099f8f332b216a"
                "/data/cloudPhysicsIO.oracleGeneral.bin")
MOONCAKE = f"{GITHUB}/kvcache-ai/Mooncake/3b5a594133958449a1feaf1c9e0fc1b553e34a28/FAST25-release/traces"
DECOMPRESSORS = {".gz": gzip.decompress, ".xz": lzma.decompress}


def read_block_ranges(content):
    for line in content.splitlines():
        first, count = map(int, line.split()[:2])
        yield from range(first, first + count)


def read_binary(layout, content):
    return (key for key, in struct.iter_unpack(layout, content))


def read_prompt_blocks(content):
    return (key for line in content.splitlines() for key in json.loads(line)["hash_ids"])


# For each output file: the original, its reader, and the start of the SHA-256 of the uncompressed output.
FILES = {
    "corda.keys": (f"{CAFFEINE}/corda/trace_vaultservice.gz", partial(read_binary, ">q"), "babc299491ceeac9"),
    "cpio.keys": (CLOUDPHYSICS, partial(read_binary, "<4xQ12x"), "990cf0e2dc781c93"),
    "cpio.size": (CLOUDPHYSICS, partial(read_binary, "<12xI8x"), "b2ca5acec77d92b9"),
    "mooncake-conv.keys": (f"{MOONCAKE}/conversation_trace.jsonl", read_prompt_blocks, "c36d6548d75c70be"),
    "oltp.keys": (f"{OTTER}/arc/oltp.gz", read_block_ranges, "49df026e8e669ea7"),
    "orm-busy.keys": (f"{CAFFEINE}/cache2k/orm-busy.trace.xz", partial(read_binary, ">i"), "b2ed59e09cd89d2a"),
    "p3.keys": (f"{OTTER}/arc/p3.gz", read_block_ranges, "a978e8ef84cfe173"),
    "scarab.keys": (f"{CAFFEINE}/scarab/scarab-recs.trace.xz", partial(read_binary, ">q"), "c282df058542f9a1"),
    "web12.keys": (f"{CAFFEINE}/cache2k/web12.trace.xz", partial(read_binary, ">i"), "b7a16da49e25c9a8"),
}


def read_original(url, folder):
    """Returns the uncompressed original, which is downloaded unless the folder already has it."""
    file = folder / url.rpartition("/")[2]
    if not file.exists():
        try:
            with urllib.request.urlopen(url, timeout=60) as response:
                file.write_bytes(response.read())
        except OSError as error:
            sys.exit(f"The download failed: {error}. Save {url} as {file}, and try again.")
    return DECOMPRESSORS.get(file.suffix, bytes)(file.read_bytes())


def number_keys(keys):
    numbers = {}
    return [numbers.setdefault(key, len(numbers)) for key in keys]


def encode(numbers):
    output, previous = bytearray(), 0
    for number in numbers:
        difference = number - previous
        previous = number
        rest = (difference << 1) ^ (difference >> 63)
        while rest >= 0x80:
            output.append(rest & 0x7F | 0x80)
            rest >>= 7
        output.append(rest)
    return output


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", nargs="?", type=Path, help="the output folder (default: artifacts/traces)",
                        default=Path(__file__).resolve().parents[2] / "artifacts" / "traces")
    parser.add_argument("--text", action="store_true", help="also write one number per line, for other simulators")
    arguments = parser.parse_args()
    originals = arguments.folder / "originals"
    originals.mkdir(parents=True, exist_ok=True)

    for name, (url, read, checksum) in FILES.items():
        values = read(read_original(url, originals))
        numbers = number_keys(values) if name.endswith(".keys") else list(values)
        encoded = encode(numbers)
        if not hashlib.sha256(encoded).hexdigest().startswith(checksum):
            sys.exit(f"{name} differs from the trace behind reference.csv. Delete {originals}, and try again.")
        (arguments.folder / f"{name}.zzd.gz").write_bytes(gzip.compress(encoded, compresslevel=6))
        if arguments.text:
            (arguments.folder / f"{name}.txt").write_text("".join(f"{number}\n" for number in numbers))
        print(f"{name}: {len(numbers):,} requests")


if __name__ == "__main__":
    main()

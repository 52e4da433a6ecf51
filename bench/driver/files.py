"""The files section: downloads of large files through caches before a slow store, beside nginx with slices."""

import functools
import itertools
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import http_servers
from builds import COMMAND, Program
from downloads import HTTP, Client, Store, name_file, read
from http_rows import MB, format_size
from http_servers import JIT_WARMUP_SECONDS, NGINX, Setup, pinyon_programs
from http_speed import Rounds
from load import Sample, Target
from processes import Processes
from resp_servers import PINYON
from rounds import Plan, interleave, progress

# No size is a multiple of a slice or a buffer. The first is just above the default limit of a value.
SMALL, LARGE, HUGE = 17_203_219, 91_570_387, 527_318_011
SIZES = (SMALL, LARGE)
DELAY_MS, BYTES_PER_SECOND = 20, 4 * MB
NODES, WARM_NODE_COUNTS = 3, (1, 3)
SHARING_READERS, WARM_READERS = 9, 3
TURN_SECONDS, WARMUP_SECONDS = 0.3, 0.6
STORE, VALUES = "The store itself", "Values of 1 MB"
GRPC, CLI = "gRPC `Download`", "`pinyon get`"

# The ratios that the project accepts. The aim for the cold rate is a minimum, and the others are maximums.
FIRST_BYTE_AIM, COLD_RATE_AIM, ORIGIN_BYTES_AIM, WARM_CPU_AIM = 3, 3, 1.05, 1.1


def measure(plan: Plan) -> dict[str, Any]:
    """Returns the samples of each measurement, by size and by cache."""
    caches = [*pinyon_programs(plan), *([NGINX] if plan.rivals is None or NGINX in plan.rivals else [])]
    sizes = (SMALL,) if plan.quick else SIZES
    command = Program(plan.cli or COMMAND)
    clients = [Client(GRPC, uses_grpc=True), *([Client(CLI, command=command)] if command.path.exists() else [])]

    def measure_caches(readers: int) -> dict[int, Rounds]:
        samples = {cache: measure_cold(plan, cache, sizes, readers) for cache in caches}
        return {size: {cache: samples[cache][size] for cache in caches} for size in sizes}

    return {
        "programs": http_servers.describe_programs(plan),
        "is_cli_native": command.is_native,
        "first_byte": measure_first_bytes(plan, caches),
        "cold": measure_caches(readers=1),
        "shared": measure_caches(SHARING_READERS),
        "clients": {client.name: measure_cold(plan, PINYON, sizes[-1:], 1, client)[sizes[-1]] for client in clients},
        "warm": {nodes: {size: measure_warm(plan, caches, nodes, size) for size in sizes}
                 for nodes in WARM_NODE_COUNTS},
    }


def start_cache(processes: Processes, plan: Plan, cache: str, setup: Setup, store: Store) -> Target:
    if cache == NGINX:
        return http_servers.start_nginx(processes, setup, store.port, has_slices=True)
    return http_servers.start_pinyon(processes, pinyon_programs(plan)[cache], setup, store.port)


def measure_first_bytes(plan: Plan, caches: list[str]) -> Rounds:
    """Each round has a new file, which the reader abandons. "origin" is the number of bytes that the store sent."""
    progress("  The first byte")
    with Processes() as processes:
        store = Store(processes, DELAY_MS, BYTES_PER_SECOND)
        targets = {cache: start_cache(processes, plan, cache, Setup(NODES), store) for cache in caches}
        targets[STORE] = store.target
        times: dict[str, dict[str, float]] = {name: {} for name in targets}
        for number in range(-NODES, plan.rounds):  # The negative rounds warm up each node.
            for index, (name, target) in enumerate(targets.items()):
                file = name_file(HUGE, f"{index}-{number}")
                sample = read(target, [file], [number], abandon=True)
                if number >= 0:
                    times[name][file] = sample["first_byte"]
                store.count_sent_bytes(file)  # Waits for the loads, which would delay the next reader.

        # The bytes are counted last, so that a load that starts late counts too.
        return {name: [{"first_byte": seconds, "origin": store.count_sent_bytes(file)} for file, seconds in own.items()]
                for name, own in times.items()}


def measure_cold(plan: Plan, cache: str, sizes: tuple[int, ...], readers: int,
                 client: Client = HTTP) -> dict[int, list[Sample]]:
    """Each round has a new file, which a single reader then downloads a second time.

    "origin" is the number of bytes that the store sent, divided by the file's size."""
    progress(f"  Cold downloads from {cache} with {client.name}, {readers} at a time")
    with Processes() as processes:
        store = Store(processes, DELAY_MS, BYTES_PER_SECOND)
        target = start_cache(processes, plan, cache, Setup(NODES, has_grpc=client.uses_grpc), store)

        def download(size: int, number: int) -> Sample:
            file = name_file(size, number)
            sample = read(target, [file], range(number, number + readers), client)
            return {"rate": sample["rate"] / readers, "origin": store.count_sent_bytes(file) / size}

        # nginx waits for the store nearly all the time, and would need minutes for one round after the other.
        runs = list(itertools.product(sizes, range(plan.slow_rounds)))
        with ThreadPoolExecutor(len(runs) if cache == NGINX else 1) as pool:
            cold = list(pool.map(lambda run: download(*run), runs))

        samples: dict[int, list[Sample]] = {size: [] for size in sizes}
        for run, sample in zip(runs, cold, strict=True):
            samples[run[0]].append(sample | ({"second_rate": download(*run)["rate"]} if readers == 1 else {}))
        return samples


def measure_warm(plan: Plan, caches: list[str], nodes: int, size: int) -> Rounds:
    """The values are on the same nodes as the file, and have as many bytes, so the CPU's caches favor neither."""
    file, values = [name_file(size, 0)], [name_file(MB, number) for number in range(round(size / MB))]
    with Processes() as processes:
        store = Store(processes)
        targets = {cache: start_cache(processes, plan, cache, Setup(nodes), store) for cache in caches}

        def download(cache: str, names: list[str], seconds: float) -> Sample:
            return read(targets[cache], names, range(WARM_READERS), seconds=seconds)

        subjects = {cache: functools.partial(download, cache, file) for cache in caches}
        subjects[VALUES] = functools.partial(download, PINYON, values)
        for run in subjects.values():
            run(0)
        for name, program in pinyon_programs(plan).items():
            if not program.is_native and not plan.quick:
                download(name, file + values, JIT_WARMUP_SECONDS)

        loaded = store.count_sent_bytes()
        case = f"Warm downloads of {format_size(size)}, {nodes} {'node' if nodes == 1 else 'nodes'}, counted in MB"
        samples = interleave(plan, case, subjects, WARMUP_SECONDS, plan.turn_seconds or TURN_SECONDS)
        if reloaded := store.count_sent_bytes() - loaded:
            raise RuntimeError(f"The caches were not warm: they loaded {reloaded:,} more bytes.")
        return samples

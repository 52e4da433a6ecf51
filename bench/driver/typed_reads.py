"""The typed section: the hits of typed groups beside MemoryCache, their memory, and the reads that L1 cannot serve."""

from typing import Any

from application import ask
from builds import CURRENT
from group_calls import MEMORY_CACHE, Samples, warm_up
from processes import Processes, Worker
from resp_servers import PINYON
from rounds import Plan, interleave, progress

# The types of keys, by the names that Pinyon.Benchmarks/TypedWorkloads.cs gives them.
KEY_TYPES = {"int": "int", "string": "string", "guid": "Guid", "date": "DateOnly", "pair": "record with a format"}
FEW_KEYS, MANY_KEYS, MOST_KEYS = 100, 10_000, 1_000_000
VARIANTS = {"all": "", "own": ", own keys", "remote": ", remote keys", "six": ", in six groups",
            "writes": ", beside 100 writes a second", "tags": ", beside 100 tag removals a second"}
STEADY_KEYS, STEADY_GROUPS = 50_000, (1, 20)

# A million objects need more than the defaults, in L1 and for the owners' records of copies.
LARGE = ("Pinyon:MemoryBytes=2GB", "Pinyon:MaxTypedLocalBytes=1GB")
BEYOND_KEYS, BEYOND_BUDGET = 100_000, "4MB"
NO_L1 = "Pinyon without L1"


def measure(plan: Plan) -> dict[str, Any]:
    hits: dict[str, dict[str, Samples]] = {}
    for key_type in KEY_TYPES:
        hits |= measure_hits(plan, key_type)
    return {"hits": hits, "loop": measure_loop(plan), "beyond": measure_beyond(plan)} | count()


def list_cases(plan: Plan, key_type: str) -> list[tuple[int, str, int]]:
    """Returns the number of keys, the variant and the threads of each case. The largest fills the heap, so is last."""
    cases = [(keys, "all", threads) for keys in (FEW_KEYS, MANY_KEYS) for threads in (1, 2)]
    if key_type == "int":
        cases += [(MANY_KEYS, variant, 1) for variant in VARIANTS if variant != "all"]
    if key_type != "pair" and not plan.quick:
        cases += [(MOST_KEYS, "all", threads) for threads in (1, 2)]
    return cases


def start_pinyon(processes: Processes, *settings: str) -> Worker:
    worker: Worker = processes.start_embedded_pair(CURRENT, "typed", settings)[0]
    return worker


def measure_hits(plan: Plan, key_type: str) -> dict[str, dict[str, Samples]]:
    """Starts new processes, because the runtime optimizes the measuring loop for the first call that it sees."""
    with Processes() as processes:
        workers = {PINYON: start_pinyon(processes, *LARGE), MEMORY_CACHE: processes.start_worker(CURRENT, "typed")}
        results: dict[str, dict[str, Samples]] = {}
        for keys, variant, threads in list_cases(plan, key_type):
            case = f"{KEY_TYPES[key_type]}, {keys:,} keys{VARIANTS[variant]}{', two threads' if threads == 2 else ''}"
            subjects = {name: worker.in_process(f"{key_type}-{keys}-{variant}", threads)
                        for name, worker in workers.items()}
            for name in workers if threads == 1 else ():
                warm_up(plan, workers[name], subjects[name], max_seconds=1.5 if results else 6)
            results[case] = interleave(plan, case, subjects, warmup=0.06, seconds=0.06, turns=2)
        return results


def measure_loop(plan: Plan) -> Samples:
    with Processes() as processes:
        worker = processes.start_worker(CURRENT, "typed")
        run = worker.in_process(f"none-{FEW_KEYS}-all")
        warm_up(plan, worker, run)
        samples: Samples = interleave(plan, "The loop alone", {"loop": run}, warmup=0.06, seconds=0.06)["loop"]
        return samples


def measure_beyond(plan: Plan) -> dict[str, Samples]:
    with Processes() as processes:
        workers = {name: start_pinyon(processes, f"Pinyon:MaxTypedLocalBytes={budget}")
                   for name, budget in ((PINYON, BEYOND_BUDGET), (NO_L1, "0B"))}
        subjects = {name: worker.in_process(f"int-{BEYOND_KEYS}-own") for name, worker in workers.items()}
        for name, worker in workers.items():
            warm_up(plan, worker, subjects[name], max_seconds=6)
        samples: dict[str, Samples] = interleave(plan, "Beyond L1", subjects, warmup=0.06, seconds=0.2, turns=2)
        return samples


def count() -> dict[str, Any]:
    """Returns the figures that are no times, so that their processes can run side by side, with default settings."""
    with Processes() as processes:
        readers = {groups: start_pinyon(processes) for groups in STEADY_GROUPS}
        holders = {PINYON: start_pinyon(processes), MEMORY_CACHE: processes.start_worker(CURRENT, "typed")}
        heap = {name: float(ask(worker, "count heap")) for name, worker in holders.items()}
        for groups, worker in readers.items():
            print(f"count trips-{groups}", file=worker.process.stdin, flush=True)
        trips = {groups: float(worker.read_line()) for groups, worker in readers.items()}
        progress(f"  Heap for an entry: {heap}. Round trips by the number of groups: {trips}")
        return {"heap": heap, "trips": trips}

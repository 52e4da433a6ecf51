"""The quiet section: what little traffic costs an instance, and how a pause or a join disturbs the other instances."""

import json
import signal
import subprocess
import sys
import time
from contextlib import contextmanager, suppress
from pathlib import Path

from minimal_app import CLIENT, EMBEDDED, Application, Server, calls, concurrently, embedded_settings
from processes import TIMEOUT_SECONDS, Processes, cpu_seconds, next_port
from resp_servers import latest_programs, read_name
from rounds import progress
from scale import FAILOVER_MESSAGE
from shop_deployment import FUSION

CACHES = (EMBEDDED, CLIENT, FUSION)
SIZES = (3, 16)
READS = calls("read", range(300))
READS_PER_SECOND, IDLE_READS_PER_SECOND, REMOVALS_PER_SECOND = 50, 2, 5
IDLE_SECONDS, PAUSE_SECONDS, WINDOW_SECONDS = 10, 3, 8

# Profile-guided compilation in so many new processes would saturate the cores. The thread pool spins as by default.
# The JIT compiler's background thread must not exit, so that its CPU time can be read. The timeout is hexadecimal.
VARIABLES = {"DOTNET_gcServer": "0", "DOTNET_TieredPGO": "0", "DOTNET_TC_BackgroundWorkerTimeoutMs": "FFFFFF"}

# The network namespace has its own packet counters. The process namespace ends all processes with the measurement.
ISOLATED = ("unshare", "--map-root-user", "--net", "--pid", "--mount-proc", "--kill-child",
            "sh", "-c", 'ip link set lo up && exec "$@"', "sh")


def measure(plan):
    """Returns {number of instances: {cache: sample}}."""
    redis = next(program for program in latest_programs(plan.resp_servers) if read_name(program).startswith("Redis"))
    return {size: {cache: measure_isolated(cache, size, str(redis), plan.seconds(IDLE_SECONDS)) for cache in CACHES}
            for size in (SIZES[:1] if plan.quick else SIZES)}


def measure_isolated(*arguments):
    """Runs `measure_cache` in a child process with its own namespaces."""
    child = subprocess.run([*ISOLATED, sys.executable, "-B", __file__, json.dumps(arguments)],
                           stdout=subprocess.PIPE, text=True)
    if child.returncode != 0:
        raise RuntimeError(f"The measurement failed: {arguments}\n{child.stdout}")
    progress(f"  {arguments[:2]}: {child.stdout.strip()}")
    return json.loads(child.stdout)


def measure_cache(cache, size, redis, idle_seconds):
    with Processes(VARIABLES) as processes, Processes(VARIABLES) as remover_scope:
        deployment = Deployment(processes, remover_scope, cache, size, redis)
        return deployment.measure_idle(idle_seconds) | deployment.measure_pause() | deployment.measure_join()


class Deployment:
    """The instances and their server, if any. The first instance removes tags, and has its own scope and log."""

    def __init__(self, processes, remover_scope, cache, size, redis):
        self.processes, self.remover_scope = processes, remover_scope
        self.server = None if cache == EMBEDDED else Server(processes, cache, redis=redis)
        self.seed = next_port()
        self.instances = [self.start(remover_scope, self.seed)]
        self.instances += [self.start(processes, next_port()) for _ in range(size - 1)]

    def start(self, scope, port):
        settings = self.server.settings if self.server else embedded_settings(port, self.seed)
        return Application(scope, *settings).ready()

    def warm_up(self):
        """Reads all entries until every instance has them in L1."""
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while sum(instance.run(READS)["waited"] for instance in self.instances) > len(self.instances):
            if time.monotonic() > deadline:
                raise RuntimeError("The entries do not stay in L1.")

    @contextmanager
    def traffic(self):
        """Reads and removes tags. Yields {instance: reads} and a list of removals, which are filled on exit."""
        removals = []
        with background(self.instances, READS, READS_PER_SECOND) as reads:
            self.instances[0].start_background(["remove-unused-tag:0"], REMOVALS_PER_SECOND)
            time.sleep(1)
            self.warm_up()
            time.sleep(1)
            yield reads, removals
            removals += self.instances[0].stop_background()

    def measure_idle(self, seconds):
        with self.traffic():  # Lets the slots migrate, and warms up the JIT compiler.
            time.sleep(seconds / 2)
            self.warm_up()
        with background(self.instances, READS, IDLE_READS_PER_SECOND) as reads:
            time.sleep(1.5 * seconds)
            start = time.monotonic()
            costs = self.measure_costs(seconds)
        return costs | {"idle_waited": waiting_share(reads, start, seconds)}

    def measure_costs(self, seconds):
        before = self.read_costs()
        time.sleep(seconds)
        return {name: (cost - before[name]) / seconds / len(self.instances) for name, cost in self.read_costs().items()}

    def read_costs(self):
        processes = [instance.process for instance in self.instances]
        jit = sum(map(background_jit_seconds, processes))
        return {"cpu": cpu_seconds(processes) - jit, "jit_cpu": jit, "packets": loopback_packets()}

    def measure_pause(self):
        paused = self.instances[-1]
        with self.traffic() as (reads, removals):
            start = time.monotonic()
            end = start + PAUSE_SECONDS
            paused.process.send_signal(signal.SIGSTOP)
            failover = self.wait_for_failover(deadline=end)
            time.sleep(max(0, end - time.monotonic()))
            paused.process.send_signal(signal.SIGCONT)
            time.sleep(WINDOW_SECONDS - PAUSE_SECONDS)
        del reads[paused]
        return {"pause_waited": waiting_share(reads, start, WINDOW_SECONDS),
                "pause_removal": slowest(started_between(removals, start, end)),
                "failover_removal": slowest(started_between(removals, failover, end)),
                "pause_failed": count_failed(removals)}

    def wait_for_failover(self, deadline):
        """Returns the time at which the instance that removes tags logs a failover, or else the deadline."""
        offset = len(self.remover_scope.read_log())
        while time.monotonic() < deadline and FAILOVER_MESSAGE not in self.remover_scope.read_log()[offset:]:
            time.sleep(0.01)
        return time.monotonic()

    def measure_join(self):
        with self.traffic() as (reads, removals):
            launched = time.monotonic()
            added = self.start(self.processes, next_port())
            ready = time.monotonic()
            with background([added], READS, READS_PER_SECOND):
                time.sleep(WINDOW_SECONDS)
        # An embedded node joins before its application is ready. The window includes any reads that wait that early.
        early = [read for outcomes in reads.values() for read in started_between(outcomes, launched, ready)]
        start = min((read["start"] for read in early if read["waited"]), default=ready)
        return {"join_waited": waiting_share(reads, start, WINDOW_SECONDS), "join_removal": slowest(removals),
                "join_failed": count_failed(removals)}


@contextmanager
def background(instances, series, per_second):
    """Makes calls on all instances. Yields {instance: outcomes}, which is filled on exit."""
    outcomes = {}
    for instance in instances:
        instance.start_background(series, per_second)
    yield outcomes
    outcomes |= concurrently(Application.stop_background, instances)


def started_between(outcomes, start, end):
    return [outcome for outcome in outcomes if start <= outcome["start"] < end]


def waiting_share(reads, start, seconds):
    counted = [read for outcomes in reads.values() for read in started_between(outcomes, start, start + seconds)]
    if failed := count_failed(counted):
        raise RuntimeError(f"{failed} reads failed.")
    return sum(read["waited"] for read in counted) / len(counted)


def slowest(outcomes):
    return max((outcome["seconds"] for outcome in outcomes), default=None)


def count_failed(outcomes):
    return sum(outcome["error"] is not None for outcome in outcomes)


def background_jit_seconds(process):
    for thread in Path(f"/proc/{process.pid}/task").iterdir():
        with suppress(FileNotFoundError, ProcessLookupError):  # The thread has just exited.
            if (thread / "comm").read_text().startswith(".NET Tiered"):
                return int((thread / "schedstat").read_text().split()[0]) / 1e9
    return 0


def loopback_packets():
    return int(Path("/proc/net/dev").read_text().partition(" lo:")[2].split()[1])


if __name__ == "__main__":
    print(json.dumps(measure_cache(*json.loads(sys.argv[1]))))

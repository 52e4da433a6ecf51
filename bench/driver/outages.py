"""The outages section: what applications see while their cache server is unreachable."""

import time
from contextlib import contextmanager, suppress

from builds import MINIMAL_APP, precompiled
from minimal_app import CLIENT, Application, Server, calls, concurrently, embedded_settings
from processes import SHARED_CORES, TIMEOUT_SECONDS, Processes, next_port
from rounds import progress
from shop_deployment import FUSION, MICROSOFT

CACHES = (CLIENT, FUSION, MICROSOFT)
FAULTS = ("reset", "cut")
MICROSOFT_L1_SECONDS = 10
RECOVERY_SECONDS = 20  # Covers the Redis client's reconnection, and the delay of FusionCache's auto-recovery.
SECOND_INSTANCE_SECONDS = 10


def measure(plan):
    """Returns {fault or "start": {cache: {row: count}}}."""
    precompiled(MINIMAL_APP)  # Copies the files before the threads need them.
    results = concurrently(lambda fault: concurrently(lambda cache: measure_fault(plan, cache, fault), CACHES), FAULTS)
    return results | {"start": concurrently(measure_first_start, CACHES)}


def measure_fault(plan, cache, fault):
    with Processes(SHARED_CORES) as processes:
        deployment = Deployment(processes, cache, fault)
        time.sleep(plan.seconds(5))  # The other deployments may still be starting.
        counts = deployment.remove(plan, seconds=0.3, key=1, tagged_key=2)
        counts |= deployment.remove(plan, seconds=8, key=3, tagged_key=4)
        counts |= deployment.read_warm_keys()
        counts |= deployment.restart_server()
        counts |= deployment.read_without_database()
    progress(f"  {cache}, {fault}: {list(counts.values())}")
    return counts


class Deployment:
    """A server behind a relay, its replacement, two instances of the application, and a third with fail-safe."""

    def __init__(self, processes, cache, fault):
        self.fault = fault
        self.relay = processes.start_relay()
        self.server = Server(processes, cache, self.relay)
        self.replacement_port = next_port()
        self.server.start(self.replacement_port)
        settings = [*self.server.settings, "Sessions=true", f"L1Seconds={MICROSOFT_L1_SECONDS}"]
        self.first, self.second, self.fail_safe = (
            Application(processes, *settings, *more).ready() for more in ([], [], ["FailSafe=true"]))
        warm_up(self.first, ["read:0", "remove:0", "remove-tag:0"])

    @contextmanager
    def outage(self, min_seconds):
        end = time.monotonic() + min_seconds
        self.relay.change(self.fault, self.server)
        time.sleep(0.05)  # Lets the clients see a reset.
        yield
        time.sleep(max(0, end - time.monotonic()))
        self.relay.change("heal", self.server)

    def remove(self, plan, seconds, key, tagged_key):
        instances = self.first, self.second
        for instance in instances:
            warm_up(instance, calls("read", (key, tagged_key)))
        with self.outage(seconds):
            self.first.begin([f"remove:{key}", f"remove-tag:{tagged_key}"], per_second=1000)
        time.sleep(plan.seconds(RECOVERY_SECONDS))
        counts = {f"Cut of {seconds} s: removals that throw, of 2": self.first.finish()["failed"]}
        for name, number in (("key", key), ("tag", tagged_key)):
            # The second instance reads first, because a reload by the first instance would repair the server's entry.
            reads = [instance.run([f"read:{number}"], database="new") for instance in reversed(instances)]
            counts[f"Cut of {seconds} s: instances that miss the {name}'s removal, of 2"] = sum(
                read["stale"] + read["failed"] for read in reads)
        return counts

    def read_warm_keys(self):
        reads = calls("read", range(100, 200))
        warm_up(self.first, reads)
        with self.outage(5):
            self.first.begin(reads * 20, per_second=400)
        counts = self.first.finish()
        return {"Cut of 5 s: queries for 2,000 reads of 100 warm keys": counts["queries"],
                "Cut of 5 s: failures among those reads": counts["failed"]}

    def restart_server(self):
        series = [f"{operation}-session:{key}" for key in range(400) for operation in ("set", "get")]
        warm_up(self.first, series[:10])
        self.first.begin(series, per_second=100)
        time.sleep(1)
        with self.outage(2):
            self.server.process.kill()
            self.relay.redirect(self.server, self.replacement_port)
        return {"Restart of 2 s: failed session calls, at 100 a second": self.first.finish()["failed"]}

    def read_without_database(self):
        series = {"unexpired": calls("read", range(200, 300)), "expired": calls("read-short-lived", range(300, 400))}
        warm_up(self.fail_safe, series["unexpired"] + series["expired"])
        with self.outage(0):
            time.sleep(2)
            return {f"The database fails too: failed reads of 100 {state} entries":
                    self.fail_safe.run(reads, per_second=200, database="down")["failed"]
                    for state, reads in series.items()}


def warm_up(application, series):
    """Waits until the application is connected, and makes the calls often enough to fill L1."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while application.run(["set-session:0"])["failed"] or application.run(series * 3)["failed"]:
        if time.monotonic() > deadline:
            raise RuntimeError(f"The application did not reconnect: {application.process.args}")
        time.sleep(0.2)
    time.sleep(0.1)  # Lets background writes reach the server.


def measure_first_start(cache):
    with Processes(SHARED_CORES) as processes:
        if cache == CLIENT:  # Only an embedded node waits for other instances.
            seed = next_port()
            settings = [(*embedded_settings(port, seed), "Pinyon:MinMembers=2") for port in (seed, next_port())]
        else:
            settings = [Server(processes, cache).settings] * 2
        first = Application(processes, *settings[0], "WriteAtStartup=key")
        time.sleep(SECOND_INSTANCE_SECONDS)
        Application(processes, *settings[1], "WriteAtStartup=key")
        failures = 1
        with suppress(RuntimeError):
            failures = first.ready().run(["read:0"])["failed"]
    return {"Failed starts of the first instance, of 1": failures}

"""Starts and controls Pinyon.MinimalApp and its cache servers, for the startup, outages and quiet sections."""

import json
import socket
from concurrent.futures import ThreadPoolExecutor

from builds import CURRENT, MINIMAL_APP, precompiled
from processes import Worker, http_request, next_port, wait_until_ready
from shop_deployment import FUSION

CLIENT, EMBEDDED = "Pinyon, client", "Pinyon, embedded"


class Server:
    """The Pinyon or Redis server of a cache, optionally behind a relay. `settings` connect an application to it."""

    def __init__(self, processes, cache, relay=None, redis="redis-server"):
        self.processes, self.cache, self.redis = processes, cache, redis
        port = next_port()
        self.address = f"127.0.0.1:{relay.add(self, port) if relay else port}"
        self.process = self.start(port)
        self.settings = [f"Pinyon:Servers={self.address}"] if cache == CLIENT else [
            f"Cache={'FusionCache' if cache == FUSION else 'Microsoft'}", f"Redis={self.address}"]

    def start(self, port):
        if self.cache == CLIENT:
            http_port = next_port()
            process = self.processes.start_node(CURRENT, "server", http_port, port, "--advertise", self.address)
            wait_until_ready(process, lambda: http_request(http_port, "/healthz/ready"))
        else:
            process = self.processes.start(self.redis, "--bind", "127.0.0.1", "--port", port, "--save", "")
            wait_until_ready(process, lambda: socket.create_connection(("127.0.0.1", port)).close())
        return process


class Application(Worker):
    def __init__(self, processes, *settings):
        super().__init__(processes.start(
            "dotnet", precompiled(MINIMAL_APP), "urls=http://127.0.0.1:0", "Logging:LogLevel:ZiggyCreatures=Error",
            *settings, piped=True))

    def ready(self):
        self.read_line()
        return self

    def begin(self, series, per_second=0, database="old"):
        """Starts a series of calls. CallSeries.cs describes the arguments, and the counts that `finish` returns."""
        print(database, per_second, " ".join(series), file=self.process.stdin, flush=True)

    def finish(self):
        return json.loads(self.read_line())

    def run(self, series, **options):
        self.begin(series, **options)
        return self.finish()

    def start_background(self, series, per_second):
        """Makes random calls from a series until `stop_background`."""
        print("start old", per_second, " ".join(series), file=self.process.stdin, flush=True)
        self.finish()

    def stop_background(self):
        """Stops the background calls that were started last, and returns their outcomes. See BackgroundCalls.cs."""
        print("stop", file=self.process.stdin, flush=True)
        return self.finish()


def calls(operation, keys):
    return [f"{operation}:{key}" for key in keys]


def embedded_settings(port, seed_port):
    return f"Pinyon:Name=app{port}", f"Pinyon:PeerEndpoint=127.0.0.1:{port}", f"Pinyon:Seeds=127.0.0.1:{seed_port}"


def concurrently(function, subjects):
    """Returns {subject: function(subject)}. Use it only for counts, because the subjects compete for the CPU."""
    with ThreadPoolExecutor(len(subjects)) as pool:
        return dict(zip(subjects, pool.map(function, subjects)))

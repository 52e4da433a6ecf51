"""A TCP relay that delays and cuts links between local processes, for benchmarks and tests. It needs Linux, not root.

Each line on standard input is a command, which the relay answers with the link's port once it has taken effect:

    add TARGET_PORT ROUND_TRIP_MS   listens on a free loopback port, and forwards to the target port
    cut PORT                        silently delivers nothing; the data arrives after "heal", as if retransmitted
    reset PORT                      resets all open and new connections
    heal PORT                       ends "cut" or "reset"
    forget PORT                     silently delivers nothing on the open connections, for good; new ones work
    redirect PORT TARGET_PORT       forwards new connections to another port

The relay exits when its standard input closes. Unlike on a real network, the TCP handshake always succeeds at once,
so a target that does not listen appears as a reset connection instead of a refused one.
"""

import heapq
import itertools
import select
import socket
import struct
import sys
from collections import deque
from contextlib import suppress
from pathlib import Path
from time import monotonic

# A direction stops reading at either limit. With a round trip of 1 ms, they allow 8 GB or 8 million reads a second.
MAX_QUEUED_BYTES = 4 << 20
MAX_QUEUED_CHUNKS = 4096
CHUNK_BYTES = 64 << 10

# Queued like data, so that they overtake nothing.
END, RESET = b"", None


class EventLoop:
    """Runs callbacks for sockets and timers on one thread. Unlike asyncio, it does not round up to milliseconds."""

    def __init__(self):
        self.epoll = select.epoll()
        self.handlers = {}
        self.timers = []
        self.sequence = itertools.count()

    def watch(self, file, handler):
        """Calls `handler` with the events whenever `file` becomes readable or writable."""
        self.handlers[file.fileno()] = handler
        self.epoll.register(file, select.EPOLLIN | select.EPOLLOUT | select.EPOLLRDHUP | select.EPOLLET)

    def call_at(self, time, callback):
        heapq.heappush(self.timers, (time, next(self.sequence), callback))

    def run_until_input(self):
        while True:
            # Only select takes its timeout in microseconds, and only epoll takes thousands of sockets.
            timeout = max(0, self.timers[0][0] - monotonic()) if self.timers else None
            readable, _, _ = select.select([self.epoll, sys.stdin], [], [], timeout)
            if sys.stdin in readable:
                return
            if readable:
                for handler, events in [(self.handlers[file], events) for file, events in self.epoll.poll(0)]:
                    handler(events)
            now = monotonic()
            while self.timers and self.timers[0][0] <= now:
                heapq.heappop(self.timers)[2]()


class Link:
    """A listening port and its connections."""

    def __init__(self, loop, target_port, round_trip_ms):
        self.loop = loop
        self.target = ("127.0.0.1", target_port)
        self.delay = round_trip_ms / 2000
        self.is_cut = self.is_reset = False
        self.sides = set()
        self.listener = socket.create_server(("127.0.0.1", 0), backlog=socket.SOMAXCONN)
        self.listener.setblocking(False)
        self.port = self.listener.getsockname()[1]
        loop.watch(self.listener, lambda _: self.accept())

    def change(self, command):
        self.is_cut, self.is_reset = {"cut": (True, False), "reset": (False, True), "heal": (False, False)}[command]
        for side in list(self.sides):
            if self.is_reset:
                side.close(reset=True)
            else:
                side.deliver()
        self.accept()

    def accept(self):
        while not self.is_cut:
            try:
                client = Side(self, self.listener.accept()[0])
            except BlockingIOError:
                return
            if self.is_reset:
                client.close(reset=True)
                continue
            server = Side(self, socket.socket())
            server.socket.connect_ex(self.target)
            client.other, server.other = server, client


class Side:
    """One socket of a relayed connection, and the chunks that were read from it for the other socket."""

    def __init__(self, link, connection):
        self.link = link
        self.socket = connection
        self.other = None
        self.queue = deque()
        self.queued_bytes = 0
        self.is_readable = self.has_hung_up = self.has_ended = self.is_blocked = self.is_forgotten = False
        connection.setblocking(False)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        link.sides.add(self)
        link.loop.watch(connection, self.on_events)

    def on_events(self, events):
        if events & select.EPOLLRDHUP:
            self.has_hung_up = True
        if events & select.EPOLLIN:
            self.is_readable = True
            self.read()
        if self.other.is_blocked:
            self.other.deliver()

    def read(self):
        while self.is_readable and not self.has_ended:
            if self.queued_bytes >= MAX_QUEUED_BYTES or len(self.queue) >= MAX_QUEUED_CHUNKS:
                return
            try:
                chunk = self.socket.recv(CHUNK_BYTES)
            except BlockingIOError:
                self.is_readable = False
                return
            except OSError:
                chunk = RESET
            self.enqueue(chunk)
            if chunk:
                self.queued_bytes += len(chunk)
                self.is_readable = len(chunk) == CHUNK_BYTES or self.has_hung_up
            else:
                self.has_ended = True

    def enqueue(self, chunk):
        due = monotonic() + self.link.delay
        self.queue.append((due, chunk))
        self.link.loop.call_at(due, self.deliver)

    def deliver(self):
        if self.is_forgotten:
            return
        self.is_blocked = False
        now = monotonic()
        while self.queue and self.queue[0][0] <= now and not (self.link.is_cut or self.is_blocked):
            due, chunk = self.queue.popleft()
            if not chunk:
                self.deliver_end(reset=chunk is RESET)
                continue
            sent = self.other.send(chunk)
            self.queued_bytes -= sent
            if sent < len(chunk):
                self.queue.appendleft((due, chunk[sent:]))
                self.is_blocked = True
        self.read()

    def deliver_end(self, reset):
        if reset or (self.other.has_ended and not self.other.queue):
            self.close(reset)
            self.other.close(reset)
        else:
            with suppress(OSError):
                self.other.socket.shutdown(socket.SHUT_WR)

    def send(self, chunk):
        """Returns the number of bytes that were sent, or lost with the connection."""
        try:
            return self.socket.send(chunk)
        except BlockingIOError:
            return 0
        except OSError:
            if self.has_ended:  # Otherwise read() is still to find the end of the connection.
                self.enqueue(RESET)
            return len(chunk)

    def close(self, reset):
        self.has_ended = True
        self.queue.clear()
        self.link.sides.remove(self)
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", reset, 0))
        self.socket.close()


def main():
    with suppress(OSError):
        Path("/proc/self/timerslack_ns").write_text("1")  # By default, Linux lets each timer be 50 microseconds late.
    loop = EventLoop()
    links = {}
    for line in sys.stdin.buffer.raw:  # Unbuffered, so that select sees the next command.
        command, port, *arguments = line.decode().split()
        if command == "add":
            link = Link(loop, int(port), float(*arguments))
            links[link.port] = link
        elif command == "redirect":
            link = links[int(port)]
            link.target = ("127.0.0.1", int(*arguments))
        elif command == "forget":
            link = links[int(port)]
            for side in link.sides:
                side.is_forgotten = True
        else:
            link = links[int(port)]
            link.change(command)
        print(link.port, flush=True)
        loop.run_until_input()


if __name__ == "__main__":
    main()

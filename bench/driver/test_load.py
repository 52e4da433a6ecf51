"""Tests that the load generator counts only correct responses, so that a server's errors never look fast."""

import contextlib
import http.server
import io
import threading
import unittest
from dataclasses import replace

import load
from builds import LOAD
from processes import KEY_FORMAT, KEYS_PATH, Processes

GOOD = (200, b"xxx")


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        status, body = self.server.responses[len(self.server.paths)]
        self.server.paths.append(self.path)
        self.wfile.write(b"HTTP/1.1 %d Test\r\nContent-Length: %d\r\n\r\n%b" % (status, len(body), body))


@unittest.skipUnless(LOAD.exists(), "bench/run.sh http builds the load generator")
class LoadTests(unittest.TestCase):
    def send(self, request, *responses):
        """Sends the request for the keys 7, 8 and so on, and returns the sample and the requested paths."""
        with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server, Processes() as processes:
            server.responses, server.paths = responses, []
            threading.Thread(target=server.handle_request, daemon=True).start()
            target = load.Target([], [server.server_port])
            callers = load.Load(processes, target, request, range(7, 7 + len(responses)), callers=1)
            return callers.measure(order=load.LISTED), server.paths

    def assert_fails(self, cause, request, *responses):
        with contextlib.redirect_stdout(io.StringIO()) as log, self.assertRaises(RuntimeError):
            self.send(request, *responses)
        self.assertIn(cause, log.getvalue())

    def test_each_listed_key_is_requested_and_counted_once(self):
        sample, paths = self.send(load.get(3), GOOD, GOOD)

        self.assertEqual(sample["requests"], 2)
        self.assertEqual(paths, [KEYS_PATH + KEY_FORMAT % 7, KEYS_PATH + KEY_FORMAT % 8])

    def test_another_status_fails_the_run(self):
        self.assert_fails("503", load.get(3), GOOD, (503, b"xxx"))

    def test_another_length_fails_the_run(self):
        self.assert_fails("3 bytes", load.get(3), (200, b"xx"))

    def test_a_length_that_differs_from_the_first_fails_the_run(self):
        self.assert_fails("3 bytes", load.get(load.LIKE_THE_FIRST), GOOD, (200, b"xxxx"))

    def test_a_body_without_the_marker_fails_the_run(self):
        self.assert_fails("yyy", replace(load.get(3), marker=b"xxx"), GOOD, (200, b"yyy"))

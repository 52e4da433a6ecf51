"""Tests that the store of the files section is as slow as stated, and that its readers accept only the right bytes."""

import http.server
import threading
import unittest
import urllib.request

import downloads
from builds import FILES
from downloads import Store, name_file
from http_rows import MB
from load import Target
from processes import HTTP, Processes, http_request

SIZE = 2 * MB + 7
FILE = name_file(SIZE, "a")


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.wfile.write(b"HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n" + self.server.body)


@unittest.skipUnless(FILES.exists(), "bench/run.sh files builds the store and the readers")
class DownloadTests(unittest.TestCase):
    def setUp(self):
        self.processes = self.enterContext(Processes())

    def read_body(self, body):
        with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
            server.body = body
            server.handle_error = lambda *_: None  # A reader that finds a wrong byte closes the connection.
            threading.Thread(target=server.handle_request, daemon=True).start()
            return downloads.read(Target([], [server.server_port]), [FILE], [0])

    def test_a_reader_accepts_only_the_whole_file(self):
        port = Store(self.processes).port
        right, other = (http_request(port, f"/{name}") for name in (FILE, name_file(SIZE, "b")))
        wrong = {"another file": other, "swapped slices": right[MB:2 * MB] + right[:MB] + right[2 * MB:],
                 "a wrong last byte": right[:-1] + bytes([right[-1] ^ 1]), "too short": right[:-1],
                 "too long": right + b"x"}

        self.assertGreater(self.read_body(right)["rate"], 0)
        for case, body in wrong.items():
            with self.subTest(case), self.assertRaisesRegex(RuntimeError, FILE):
                self.read_body(body)

    def test_the_store_serves_ranges_with_a_strong_etag_and_counts_their_bytes(self):
        store = Store(self.processes)
        whole = http_request(store.port, f"/{FILE}")
        http_request(store.port, f"/{name_file(5, 'b')}")

        request = urllib.request.Request(f"http://127.0.0.1:{store.port}/{FILE}", headers={"Range": "bytes=100-199"})
        with HTTP.open(request) as response:
            self.assertEqual((response.status, response.read()), (206, whole[100:200]))
            self.assertTrue(response.headers["ETag"].startswith('"'))
        self.assertEqual((store.count_sent_bytes(FILE), store.count_sent_bytes()), (SIZE + 100, SIZE + 105))

    def test_the_store_is_no_faster_than_its_delay_and_its_rate(self):
        store = Store(self.processes, delay_ms=20, bytes_per_second=4 * MB)

        sample = downloads.read(store.target, [FILE], [0])

        self.assertGreaterEqual(sample["first_byte"], 0.02)
        self.assertLessEqual(sample["rate"], 4)

    def test_an_abandoned_download_counts_only_the_bytes_that_were_sent(self):
        store, file = Store(self.processes, bytes_per_second=4 * MB), name_file(500 * MB, "a")

        downloads.read(store.target, [file], [0], abandon=True)

        self.assertIn(store.count_sent_bytes(file), range(1, 50 * MB))

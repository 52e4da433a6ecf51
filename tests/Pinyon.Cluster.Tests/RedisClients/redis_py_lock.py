"""Uses a cluster with the Lock class of redis-py.

Usage: redis_py_lock.py URL OTHER_URL, with the URLs of two nodes.
"""

import sys
import unittest
from concurrent.futures import ThreadPoolExecutor

from redis import Redis
from redis.exceptions import LockNotOwnedError

client, other = Redis.from_url(sys.argv[1]), Redis.from_url(sys.argv[2])
NAMES = [f"name:{i}" for i in range(12)]


class LockTests(unittest.TestCase):
    def setUp(self):
        client.flushdb()

    def test_excludes(self):
        def increment_all(connection):
            for name in sorted(NAMES * 5):
                with connection.lock(f"lock:{name}", timeout=30, sleep=0.005):
                    connection.set(name, int(connection.get(name) or 0) + 1)

        with ThreadPoolExecutor(6) as threads:
            list(threads.map(increment_all, [client, other] * 3))
        self.assertEqual(other.mget(NAMES), [b"30"] * len(NAMES))

    def test_extend_and_reacquire(self):
        for name in NAMES:
            with client.lock(name, timeout=100) as lock:
                self.assertFalse(other.lock(name).acquire(blocking=False))
                lock.extend(200)
                self.assertIn(other.ttl(name), range(250, 301))
                lock.reacquire()
                self.assertIn(other.ttl(name), range(50, 101))
            self.assertFalse(other.exists(name))

    def test_expired_holder_cannot_release(self):
        expired, current = client.lock("report", timeout=0.05), other.lock("report", timeout=100)
        self.assertTrue(expired.acquire())
        self.assertTrue(current.acquire(blocking_timeout=20))
        self.assertRaises(LockNotOwnedError, expired.release)
        self.assertTrue(current.owned())


unittest.main(argv=sys.argv[:1])

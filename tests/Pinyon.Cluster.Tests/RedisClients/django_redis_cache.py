"""Uses a cluster with django-redis.

Usage: django_redis_cache.py URL OTHER_URL, with the URLs of two nodes.
"""

import sys
import unittest
from concurrent.futures import ThreadPoolExecutor

from django.conf import settings
from django.core.cache import caches

BACKEND = "django_redis.cache.RedisCache"
settings.configure(
    CACHES={
        "default": {"BACKEND": BACKEND, "LOCATION": f"{sys.argv[1]}/1"},
        "other": {"BACKEND": BACKEND, "LOCATION": f"{sys.argv[2]}/1"},
    },
)
cache, other = caches["default"], caches["other"]
NAMES = [f"name:{i}" for i in range(12)]


def run_concurrently(work):
    """Calls work(client, name) five times for each name on each of six threads, which use both nodes."""
    with ThreadPoolExecutor(6) as threads:
        runs = threads.map(lambda client: [work(client, n) for n in NAMES for _ in range(5)], [cache, other] * 3)
        return [result for run in runs for result in run]


class DjangoRedisTests(unittest.TestCase):
    def setUp(self):
        cache.clear()

    def test_many_keys(self):
        values = {f"key:{i}": [i] for i in range(500)}
        cache.set_many(values, timeout=100)
        self.assertEqual(other.get_many([*values, "missing"]), values)
        self.assertTrue(other.persist("key:1"))
        self.assertIsNone(cache.ttl("key:1"))
        self.assertIn(cache.ttl("key:2"), range(50, 101))

    def test_delete_pattern(self):
        cache.set_many({f"{kind}:{i}": i for kind in ("pine", "oak") for i in range(300)})
        self.assertEqual(other.delete_pattern("pine:*"), 300)
        self.assertCountEqual(cache.keys("*"), [f"oak:{i}" for i in range(300)])

    def test_concurrent_increments(self):
        cache.set_many(dict.fromkeys(NAMES, 0))
        counts = run_concurrently(lambda client, name: client.incr(name))
        self.assertCountEqual(counts, list(range(1, 31)) * len(NAMES))
        self.assertRaises(ValueError, other.incr, "missing")

    def test_lock_excludes(self):
        def increment(client, name):
            with client.lock(f"lock:{name}", timeout=30, sleep=0.005):
                client.set(name, client.get(name, 0) + 1)

        run_concurrently(increment)
        self.assertEqual(other.get_many(NAMES), dict.fromkeys(NAMES, 30))

    def test_sets(self):
        for name in NAMES:
            self.assertEqual(cache.sadd(name, "pine", name), 2)
        self.assertEqual(other.sinter(*NAMES), {"pine"})
        self.assertEqual(other.sunionstore("all", *NAMES), 13)
        self.assertTrue(cache.smove("all", "moved", "pine"))
        self.assertEqual(other.smembers("all"), set(NAMES))
        self.assertEqual(other.spop("moved"), "pine")

    def test_hashes(self):
        self.assertEqual(cache.hset("tree", "name", "pine"), 1)
        self.assertEqual(other.hset("tree", "height", 30), 1)
        self.assertEqual(cache.hdel("tree", "name"), 1)
        self.assertEqual(other.hkeys("tree"), ["height"])


unittest.main(argv=sys.argv[:1])

"""Tests that the loaders section tells hits from loads, wrong reads and failed reads."""

import unittest

import loaders

READS = sum(request.saved_line is None for request in loaders.generate_requests(loaders.REQUESTS))


class Instances:
    """Answers the driver's requests from a cache on each instance, with a choice of the caches that a save clears."""

    def __init__(self, is_invalidated):
        self.is_invalidated = is_invalidated
        self.units = [loaders.LINES] * loaders.ORDERS
        self.caches = [{} for _ in range(loaders.INSTANCES)]
        self.loads = [0] * loaders.INSTANCES

    def send(self, instance, request):
        match request.split("-"):
            case ["read", _, order]:
                return self.read(instance, int(order))
            case ["save", line]:
                return self.save(instance, int(line) // loaders.LINES)
            case _:
                return self.loads[instance]

    def read(self, instance, order):
        if order not in self.caches[instance]:
            self.loads[1 - instance] += 1  # As when the other instance owns the key.
            self.caches[instance][order] = self.units[order]
        return self.caches[instance][order]

    def save(self, instance, order):
        self.units[order] += 1
        for other, cache in enumerate(self.caches):
            if self.is_invalidated(instance, other):
                cache.pop(order, None)
        return 0


def replay(send):
    return loaders.replay(send, "entity", loaders.REQUESTS, [loaders.LINES] * loaders.ORDERS)


class ReplayTests(unittest.TestCase):
    def test_every_reader_gets_the_same_requests_with_the_stated_share_of_writes(self):
        self.assertEqual(list(loaders.generate_requests(500)), list(loaders.generate_requests(500)))
        self.assertAlmostEqual(1 - READS / loaders.REQUESTS, loaders.WRITE_SHARE, delta=0.005)

    def test_a_read_that_makes_any_instance_load_is_no_hit(self):
        instances = Instances(is_invalidated=lambda saver, other: True)

        counts = replay(instances.send)

        self.assertEqual(counts, {"reads": READS, "hits": READS - sum(instances.loads), "wrong": 0, "failed": 0})

    def test_a_read_that_lacks_the_commit_of_the_other_instance_is_wrong_and_no_hit(self):
        instances = Instances(is_invalidated=lambda saver, other: saver == other)

        counts = replay(instances.send)

        self.assertGreater(counts["wrong"], 0)
        self.assertEqual(counts["hits"], READS - sum(instances.loads) - counts["wrong"])

    def test_the_ideal_hits_are_those_of_instances_that_share_one_cache(self):
        instances = Instances(is_invalidated=lambda saver, other: True)
        instances.caches = [{}] * loaders.INSTANCES

        self.assertEqual(replay(instances.send)["hits"], loaders.count_ideal_hits(loaders.REQUESTS))

    def test_a_failed_read_is_neither_a_hit_nor_wrong(self):
        counts = replay(lambda _, request: loaders.FAILED if request.startswith("read") else 0)

        self.assertEqual(counts, {"reads": READS, "hits": 0, "wrong": 0, "failed": READS})

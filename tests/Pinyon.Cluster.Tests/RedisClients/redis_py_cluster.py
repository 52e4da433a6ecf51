"""Uses a cluster of three nodes with redis-py in its cluster mode.

Usage: redis_py_cluster.py 2|3 URL..., with the protocol version and the URLs of cluster-mode ports. One is enough.
"""

import sys
import unittest

import redis

PROTOCOL, URL = int(sys.argv[1]), sys.argv[2]
TIMEOUT = 20
VALUES = {f"key:{i}".encode(): f"value:{i}".encode() for i in range(300)}


class RedisPyClusterTests(unittest.TestCase):
    def setUp(self):
        self.client = self.enterContext(redis.RedisCluster.from_url(URL, protocol=PROTOCOL, socket_timeout=TIMEOUT))
        self.client.flushdb()

    def test_only_the_announced_node_serves_a_key(self):
        nodes = self.client.get_primaries()
        self.assertEqual(len(nodes), 3)
        for key, value in VALUES.items():
            self.client.set(key, value)
            for node in nodes:
                if node == self.client.get_node_from_key(key):
                    self.assertEqual(node.redis_connection.get(key), value)
                else:
                    self.assertRaises(redis.exceptions.MovedError, node.redis_connection.get, key)

    def test_keys_of_all_nodes(self):
        self.client.mset_nonatomic(VALUES)
        self.assertEqual(self.client.mget_nonatomic(list(VALUES)), list(VALUES.values()))
        self.assertCountEqual(self.client.scan_iter("key:*"), VALUES)
        self.assertEqual(self.client.dbsize(target_nodes=self.client.PRIMARIES), len(VALUES))
        self.assertEqual(self.client.delete(*VALUES), len(VALUES))

    def test_pipeline(self):
        pipeline = self.client.pipeline()
        for key, value in VALUES.items():
            pipeline.set(key, value).get(key)
        self.assertEqual(pipeline.execute(), [reply for value in VALUES.values() for reply in (True, value)])

    def test_transaction_in_one_slot(self):
        with self.client.pipeline(transaction=True) as pipeline:
            pipeline.watch("{ada}:coins")
            pipeline.multi()
            pipeline.decrby("{ada}:coins", 5).incr("{ada}:seeds")
            self.assertEqual(pipeline.execute(), [-5, 1])

    def test_shard_channel(self):
        with self.client.pubsub() as subscriber:
            subscriber.ssubscribe("news")
            node = self.client.get_node_from_key("news")
            self.assertEqual(subscriber.get_sharded_message(timeout=TIMEOUT, target_node=node)["type"], "ssubscribe")
            self.assertEqual(self.client.spublish("news", "cones"), 1)
            self.assertEqual(subscriber.get_sharded_message(timeout=TIMEOUT, target_node=node)["data"], b"cones")

    def test_replies_of_cluster_commands_are_parsed(self):
        self.assertEqual(self.client.cluster_info()["cluster_state"], "ok")
        self.assertEqual(len(self.client.cluster_nodes()), 3)
        self.assertEqual(len(self.client.cluster_shards()), 3)


unittest.main(argv=sys.argv[:1])

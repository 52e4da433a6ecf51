// Uses a cluster with ioredis.
//
// Usage: ioredis.cjs standalone|cluster URL OTHER_URL, with the client's mode and the URLs of two nodes.

const assert = require("node:assert/strict");
const { once } = require("node:events");
const { after, beforeEach, test } = require("node:test");
const Redis = require("ioredis");

const [mode, url, otherUrl] = process.argv.slice(2);
const keys = Array.from({ length: 2000 }, (_, i) => `key:${i}`);
const connect = (address) => (mode === "cluster" ? new Redis.Cluster([address]) : new Redis(address));
const [client, other, subscriber] = [url, otherUrl, otherUrl].map(connect);

beforeEach(() => client.flushdb());
after(() => Promise.all([client, other, subscriber].map((connection) => connection.quit())));

test("concurrent commands on one key run in order", async () => {
  const replies = await Promise.all(keys.flatMap((key) => [client.set(key, 1), client.incr(key), client.get(key)]));
  assert.deepEqual(replies, keys.flatMap(() => ["OK", 2, "2"]));
});

test("a large binary value is unchanged", async () => {
  const value = Buffer.alloc(2 << 20, "00ff0d0a7f", "hex");
  await client.set("large", value, "EX", 100);
  assert.ok(value.equals(await other.getBuffer("large")));
});

test("a scan finds every key once", async () => {
  await Promise.all(keys.map((key) => client.set(key, key)));
  const nodes = mode === "cluster" ? client.nodes("master") : [other];
  const pages = await Promise.all(nodes.map((node) => node.scanStream({ match: "key:*" }).toArray()));
  assert.deepEqual(pages.flat(2).sort(), keys.toSorted());
});

test("a transaction reports each command's result", async () => {
  const [set, increment, get] = await client.multi().set("{a}:1", "pine").incr("{a}:1").mget("{a}:1", "{a}:2").exec();
  assert.deepEqual([set, get], [[null, "OK"], [null, ["pine", null]]]);
  assert.match(increment[0].message, /not an integer/);
});

test("a subscriber receives a message", async () => {
  await subscriber.subscribe("news");
  const received = once(subscriber, "message");
  assert.equal(await client.publish("news", "cones"), 1);
  assert.deepEqual(await received, ["news", "cones"]);
});

// Uses a cluster with connect-redis, the session store for Express, and node-redis.
//
// Usage: connect_redis.cjs URL OTHER_URL, with the URLs of two nodes.

const assert = require("node:assert/strict");
const { after, before, beforeEach, test } = require("node:test");
const { createClient } = require("redis");

const clients = process.argv.slice(2).map((url) => createClient({ url }));
const expiringIn = (seconds) => ({ cookie: { expires: new Date(Date.now() + seconds * 1000).toJSON() }, user: "ada" });
let store, other;

before(async () => {
  // The package is only an ES module.
  const { RedisStore } = await import("connect-redis");
  await Promise.all(clients.map((client) => client.connect()));
  [store, other] = clients.map((client) => new RedisStore({ client }));
});
beforeEach(() => clients[0].flushDb());
after(() => Promise.all(clients.map((client) => client.close())));

test("a session is read, extended and destroyed through another node", async () => {
  const session = expiringIn(100);
  await store.set("id", session);
  assert.deepEqual(await other.get("id"), session);
  await other.touch("id", expiringIn(300));
  assert.ok((await clients[0].ttl("sess:id")) > 200);
  await other.destroy("id");
  assert.equal(await store.get("id"), null);
});

test("the sessions of all nodes are listed and cleared", async () => {
  const ids = Array.from({ length: 500 }, (_, i) => `id${i}`);
  await Promise.all(ids.map((id, i) => (i % 2 ? store : other).set(id, expiringIn(100))));
  assert.deepEqual((await other.all()).map((session) => session.id).sort(), ids.toSorted());
  await other.clear();
  assert.equal(await store.length(), 0);
});

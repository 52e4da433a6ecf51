// Uses a cluster with redlock.
//
// Usage: redlock.cjs URL OTHER_URL, with the URLs of two nodes.

const assert = require("node:assert/strict");
const { after, beforeEach, test } = require("node:test");
const Redis = require("ioredis");
const Redlock = require("redlock");

const clients = process.argv.slice(2).map((url) => new Redis(url));
const [client, other] = clients;
const names = Array.from({ length: 12 }, (_, i) => `name:${i}`);

beforeEach(() => client.flushdb());
after(() => Promise.all(clients.map((connection) => connection.quit())));

// Six workers on two nodes read and then write each counter five times, which loses updates unless the lock excludes.
async function incrementUnderLock(getResources) {
  const work = async (connection, worker) => {
    const redlock = new Redlock([connection], { retryCount: -1, retryDelay: 10, retryJitter: 10 });
    for (const name of names.flatMap((name) => Array(5).fill(name))) {
      const lock = await redlock.lock(getResources(name, worker), 30_000);
      await connection.set(name, Number(await connection.get(name)) + 1);
      await lock.unlock();
    }
  };
  await Promise.all([...clients, ...clients, ...clients].map(work));
  assert.deepEqual(await other.mget(names), names.map(() => "30"));
}

test("a lock on one resource excludes", () => incrementUnderLock((name) => `lock:${name}`));

test("locks on several resources exclude if they share one", () =>
  incrementUnderLock((name, worker) => [`first:${worker}`, `lock:${name}`, `last:${worker}`]));

test("a lock on several resources is extended and released", async () => {
  const lock = await new Redlock([client]).lock(names, 100_000);
  await assert.rejects(new Redlock([other], { retryCount: 0 }).lock(names[5], 1000), { name: "LockError" });
  await lock.extend(300_000);
  for (const name of names) assert.ok((await other.ttl(name)) > 200);
  await lock.unlock();
  assert.equal(await other.exists(names), 0);
});

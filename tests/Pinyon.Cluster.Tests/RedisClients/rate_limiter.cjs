// Uses a cluster with rate-limiter-flexible.
//
// Usage: rate_limiter.cjs URL OTHER_URL, with the URLs of two nodes.

const assert = require("node:assert/strict");
const { after, beforeEach, test } = require("node:test");
const Redis = require("ioredis");
const { RateLimiterRedis, RateLimiterRes } = require("rate-limiter-flexible");

const clients = process.argv.slice(2).map((url) => new Redis(url));
const limiters = clients.map((storeClient) => new RateLimiterRedis({ storeClient, points: 50, duration: 100 }));
const [limiter, other] = limiters;

beforeEach(() => clients[0].flushdb());
after(() => Promise.all(clients.map((connection) => connection.quit())));

test("concurrent requests through two nodes get exactly the limit", async () => {
  for (let user = 0; user < 12; user++) {
    const results = await Promise.allSettled(Array.from({ length: 200 }, (_, i) => limiters[i % 2].consume(user)));
    const counts = results.map((result) => (result.value ?? result.reason).consumedPoints).sort((a, b) => a - b);
    assert.deepEqual(counts, Array.from({ length: 200 }, (_, i) => i + 1));
    assert.equal(results.filter((result) => result.status === "fulfilled").length, 50);
  }
});

test("penalties, rewards and blocks apply on another node", async () => {
  await limiter.penalty("ada", 30);
  await other.reward("ada", 10);
  const state = await limiter.get("ada");
  assert.equal(state.remainingPoints, 30);
  assert.ok(state.msBeforeNext > 50_000 && state.msBeforeNext <= 100_000);

  await limiter.block("ada", 100);
  await assert.rejects(other.consume("ada"), RateLimiterRes);
  assert.ok(await other.delete("ada"));
  assert.equal((await limiter.consume("ada")).remainingPoints, 49);
});

<?php
// Uses a cluster with Laravel's Redis cache: tags, locks and counters.
//
// Usage: laravel_cache.php test URL OTHER_URL, with the URLs of two nodes.
//        laravel_cache.php store|invalidate|count URL TAG..., where "count" prints how many entries are served.

use Illuminate\Cache\RedisStore;
use Illuminate\Cache\Repository;
use Illuminate\Redis\RedisManager;

require 'Illuminate/Cache/autoload.php';
require __DIR__ . '/common.php';

function connect(string $url): Repository
{
    return new Repository(new RedisStore(new RedisManager(null, 'phpredis', ['default' => ['url' => $url]]), 'shop:'));
}

function store(Repository $cache, array $keys, array $tags): void
{
    foreach ($keys as $i => $key) {
        expect(true, $cache->tags($tags)->put($key, [$key], $i % 2 ? 600 : null));
    }
}

function countHits(Repository $cache, array $keys, array $tags): int
{
    return count(array_filter($keys, fn ($key) => $cache->tags($tags)->get($key) === [$key]));
}

function testTags(Repository $cache, Repository $other): void
{
    // The tag has more entries than Laravel reads with one scan.
    store($cache, makeKeys('pine', 2200), ['conifers', 'trees']);
    store($cache, makeKeys('oak'), ['trees']);
    expect(2200, countHits($other, makeKeys('pine', 2200), ['conifers', 'trees']));
    $other->tags('conifers')->flush();
    expect(0, countHits($cache, makeKeys('pine', 2200), ['conifers', 'trees']));
    expect([], $cache->getStore()->connection()->keys('*pine*'));
    expect(ENTRIES_PER_TAG, countHits($cache, makeKeys('oak'), ['trees']));
}

function testLockOwnership(Repository $cache, Repository $other): void
{
    $lock = $cache->lock('report', 100);
    expect(true, $lock->get());
    expect(false, $other->lock('report', 100)->get());
    expect(false, $other->lock('report', 100)->release());
    expect(true, $other->restoreLock('report', $lock->owner())->release());
    expect(true, $other->lock('report', 100)->get());
}

function testConcurrency(string $url, string $otherUrl): void
{
    runConcurrently([$url, $otherUrl], function ($url) {
        $cache = connect($url);
        foreach (makeKeys('name') as $name) {
            $cache->increment('winners', (int) $cache->add("first.$name", 1, 100));
            $cache->increment("hits.$name");

            $lock = $cache->lock("lock.$name", 30);
            while (!$lock->get()) {
                usleep(1000);
            }
            $cache->put($name, $cache->get($name, 0) + 1);
            expect(true, $lock->release());
        }
    });

    $cache = connect($url);
    expect(ENTRIES_PER_TAG, (int) $cache->get('winners'));
    foreach (makeKeys('name') as $name) {
        expect(6, (int) $cache->get($name));
        expect(6, (int) $cache->get("hits.$name"));
    }
}

function test(string $url, string $otherUrl): void
{
    expect(true, connect($url)->clear());
    testTags(connect($url), connect($otherUrl));
    testLockOwnership(connect($url), connect($otherUrl));
    testConcurrency($url, $otherUrl);
}

[, $action, $url] = $argv;
$tags = array_slice($argv, 3);
$cache = connect($url);
match ($action) {
    'test' => test($url, $argv[3]),
    'store' => array_map(fn ($tag) => store($cache, makeKeys($tag), [$tag]), $tags),
    'invalidate' => array_map(fn ($tag) => $cache->tags($tag)->flush(), $tags),
    'count' => print(array_sum(array_map(fn ($tag) => countHits($cache, makeKeys($tag), [$tag]), $tags))),
};

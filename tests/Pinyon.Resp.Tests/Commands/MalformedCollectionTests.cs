using Pinyon.Resp.Collections;
using Pinyon.Scans;

namespace Pinyon.Resp.Tests.Commands;

/// <summary>Tests collections with arbitrary bytes, which a faulty member can send.</summary>
public sealed class MalformedCollectionTests
{
    private const string Items = "ITEMS";

    /// <summary>For each type: commands that fill the key, free extents and read all items, then others.</summary>
    private static readonly Dictionary<string, string[]> Commands = new()
    {
        ["hash"] =
        [
            "HSET k ITEMS", "HDEL k ITEMS", "HGETALL k", "HSCAN k 0", "HRANDFIELD k 5", "HGET k 00000002",
            "HINCRBY k 00000004 1",
        ],
        ["set"] =
        [
            "SADD k ITEMS", "SREM k ITEMS", "SMEMBERS k", "SSCAN k 0", "SRANDMEMBER k -5", "SINTERSTORE t k k",
            "ZUNION 1 k", "SMOVE k t 00000002", "SPOP k 20",
        ],
        ["zset"] =
        [
            "ZADD k ITEMS", "ZREM k ITEMS", "ZRANGE k 0 -1 WITHSCORES", "ZSCAN k 0", "ZRANDMEMBER k 5",
            "ZREVRANK k 00000003", "ZREVRANGEBYSCORE k 500 5", "ZLEXCOUNT k [0 +", "ZINTERSTORE t 2 k k",
            "ZRANGESTORE t k 0 9", "ZINCRBY k 1 00000005", "ZPOPMAX k 3", "ZREMRANGEBYSCORE k 20 90",
        ],
        ["list"] =
        [
            "RPUSH k ITEMS", "LTRIM k 0 -300", "LRANGE k 0 -1", "LINDEX k -2", "LPOS k 00000002 RANK -1", "LSET k 1 x",
            "LINSERT k AFTER 00000003 x", "LREM k -2 x", "LMOVE k k LEFT RIGHT", "LPOP k 250",
        ],
    };

    public static IEnumerable<object[]> Cases =>
        Commands.Keys.SelectMany(type => new object[][] { [type, 4], [type, 1200] });

    [Theory]
    [MemberData(nameof(Cases))]
    [Trait("Tier", "integration")]
    public void Commands_on_a_corrupt_collection_cause_no_internal_error(string type, int argumentCount) =>
        RespCluster.Run(1, async cluster =>
        {
            TestClient client = cluster.Connect();
            CacheGroup group = cluster.Virtual.Nodes[0].GetGroup();
            string[] items = [.. Enumerable.Range(0, argumentCount).Select(i => $"{i:d8}")];
            (string fill, string remove) = (Commands[type][0], Commands[type][1]);
            await client.CallAsync(Expand(fill, items));
            if (argumentCount > 4) await client.CallAsync(Expand(remove, items[(argumentCount / 2)..]));
            EntryScanPage page = await group.Api.Scanner.ExportAsync(default, 10, includesCollections: true);
            var entry = page.Entries.ShouldHaveSingleItem();
            byte[] intact = entry.Value.ToArray();
            string[] commands = [.. Commands[type][2..], Expand(fill, items), Expand(remove, items)];

            var random = new Random(argumentCount);
            int refusals = 0;
            for (int round = 0; round < 150; round++)
            {
                byte[] damaged = Damage(intact, random);
                Record.Exception(() => new CollectionExporter(entry.Type, damaged))?.ShouldBeOfType<CacheException>();
                await group.SetAsync("k", new CacheValue(damaged) { Type = entry.Type });
                string[] replies = await client.PipelineAsync(commands);
                replies.ShouldAllBe(reply => !reply.Contains("internal error"));
                if (replies[0].Contains("not a valid collection")) refusals++;
            }

            refusals.ShouldBeGreaterThan(0);
        });

    private static string Expand(string command, string[] items) => command.Replace(Items, string.Join(' ', items));

    // Prefers the first bytes, which describe the structure.
    private static byte[] Damage(byte[] intact, Random random)
    {
        if (random.Next(10) == 0) return intact[..random.Next(intact.Length)];
        byte[] damaged = [.. intact];
        int end = random.Next(2) == 0 ? damaged.Length : Math.Min(damaged.Length, 128);
        for (int i = random.Next(3); i >= 0; i--) damaged[random.Next(end)] = (byte)random.Next(256);
        return damaged;
    }
}

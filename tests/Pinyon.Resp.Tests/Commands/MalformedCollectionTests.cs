namespace Pinyon.Resp.Tests.Commands;

/// <summary>Tests collections with arbitrary bytes, which a client can store by loading a crafted dump.</summary>
public sealed class MalformedCollectionTests
{
    [Theory]
    [InlineData(4)]
    [InlineData(1200)]
    public void Commands_OnADamagedHash_ReplyWithoutAnInternalError(int argumentCount) =>
        RespCluster.Run(1, async cluster =>
        {
            TestClient client = cluster.Connect();
            CacheGroup group = cluster.Virtual.Nodes[0].GetGroup();
            string[] names = [.. Enumerable.Range(0, argumentCount).Select(i => $"name{i:d8}")];
            await client.CallAsync(["HSET", "h", .. names]);
            await client.CallAsync(["HDEL", "h", .. names[(argumentCount / 2)..]]);
            EntryScanPage page = await group.ScanAllTypesAsync(default, 10, default, CancellationToken.None);
            byte[] intact = page.Entries.ShouldHaveSingleItem().Value.ToArray();
            string[] commands =
            [
                "HGETALL h", "HSCAN h 0", "HRANDFIELD h 5", "HGET h name00000002",
                $"HSET h {string.Join(' ', names)}", $"HDEL h {string.Join(' ', names)}",
            ];

            var random = new Random(argumentCount);
            int refusals = 0;
            for (int round = 0; round < 300; round++)
            {
                await group.SetAsync("h", new CacheValue(Damage(intact, random)) { Type = EntryType.Hash });
                string[] replies = await client.PipelineAsync(commands);
                replies.ShouldAllBe(reply => !reply.Contains("internal error"));
                if (replies[0].Contains("not a valid collection")) refusals++;
            }

            refusals.ShouldBeGreaterThan(0);
        });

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

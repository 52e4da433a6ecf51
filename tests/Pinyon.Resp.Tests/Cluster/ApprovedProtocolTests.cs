using System.Reflection;
using Pinyon.Messages;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Collections;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Scripting;
using Pinyon.Resp.Transactions;
using Pinyon.TestKit;
using Pinyon.Values;

namespace Pinyon.Resp.Tests.Cluster;

/// <summary>Pins the bytes that the Redis front end puts into the messages between members.</summary>
public sealed class ApprovedProtocolTests
{
    [Fact]
    public void Commands_and_scripts_have_their_approved_bytes() => RespCluster.Run(2, async cluster =>
    {
        var header = new GroupCallHeader(RespProtocol.Resp3, TokenId: 1, MayWriteNode: true);
        List<string> lines =
        [
            .. ApprovedProtocol.Describe(
            [
                typeof(RespProtocol), typeof(RespPermissions), typeof(GroupCallOutcome),
                .. typeof(ScriptExchange).GetNestedTypes(BindingFlags.NonPublic)
                    .Where(type => type.IsEnum),
            ]),
            $"{GroupCall.ProcedureName} {Convert.ToHexString(header.Encode([2]))}",
        ];
        using TestClient client = cluster.Connect();
        string key = cluster.KeyOwnedBy(1);

        await RecordMessagesAsync("HSET", key, "a", "b");
        await RecordMessagesAsync("HGETALL", key);
        await RecordMessagesAsync("SCRIPT", "LOAD", "return 1");
        await RecordMessagesAsync("EVAL", "return 2", 1, key, "a");
        await RecordMessagesAsync("PUBLISH", "a", "b");

        ApprovedProtocol.Verify("redis", lines);

        async Task RecordMessagesAsync(params object[] command)
        {
            cluster.Virtual.Network.BeforeDelivery = (_, request) =>
            {
                if (!request.Operation.IsProcedure() && request.Operation is not PeerOperation.Publish) return default;
                lines.AddRange(request.Items.Select(item => $"{command[0]}: {request.Operation} "
                    + $"{item.Procedure?.Name} {item.Key} {Convert.ToHexString(item.Value.Span)}"));
                return default;
            };
            await client.CallAsync(command);
            cluster.Virtual.Network.BeforeDelivery = null;
        }
    });

    // Replication and migration send a collection as it is stored. A large one has a random seed, so its approved bytes
    // are read instead of being written again.
    [Fact]
    public void The_approved_bytes_of_every_kind_of_collection_can_be_read() => RespCluster.Run(1, async cluster =>
    {
        CacheGroup group = cluster.Virtual.Nodes[0].GetGroup();
        using TestClient client = cluster.Connect();
        List<string> lines = [];
        foreach (string padding in new[] { "", new('x', 60) })
        {
            int count = padding.Length == 0 ? 2 : 80;
            string[] items = [.. Enumerable.Range(0, count).Select(number => $"{number}{padding}")];
            string[] pairs = [.. items.SelectMany((item, number) => new[] { $"{number}", item })];
            await PinAsync(EntryType.Hash, "HSET", pairs, $"HMGET key 0 {count - 1}", "HLEN key");
            await PinAsync(EntryType.Set, "SADD", items, $"SMISMEMBER key {items[0]} {items[^1]}", "SCARD key");
            await PinAsync(EntryType.SortedSet, "ZADD", pairs, $"ZSCORE key {items[^1]}", "ZRANGE key -1 -1");
            await PinAsync(EntryType.List, "RPUSH", items, "LINDEX key -1", "LLEN key");
        }

        ApprovedProtocol.Verify("collections", lines);

        async Task PinAsync(EntryType type, string write, string[] arguments, params string[] reads)
        {
            await client.CallAsync("DEL key");
            await client.CallAsync([write, "key", .. arguments]);
            string[] expected = await client.PipelineAsync(reads);
            CacheEntry written = (await group.Api.OpenAnyTypeAsync("key", CancellationToken.None))!.Value;
            string name = $"{type}-{arguments.Length} ";
            string[] approved =
                [.. ApprovedProtocol.Read("collections").Where(line => line.StartsWith(name, StringComparison.Ordinal))];

            foreach (string line in approved.DefaultIfEmpty(name + Convert.ToHexString(written.Bytes.Span)))
            {
                byte[] stored = Convert.FromHexString(line[name.Length..]);
                await group.SetAsync("key", new CacheValue(stored) { Type = type });
                bool hasSameLayout = stored.Length > ExtentAllocator.PageLength
                    || written.Bytes.Span.SequenceEqual(stored);
                string[] replies = await client.PipelineAsync(reads);
                if (hasSameLayout && replies.SequenceEqual(expected)) lines.Add(line);
            }
        }
    });
}

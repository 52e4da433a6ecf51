using System.Collections.Concurrent;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using Pinyon.TestKit.Processes;
using Pinyon.V1;
using static Pinyon.Server.Tests.Grpc.GrpcCalls;

namespace Pinyon.Server.Tests.Grpc;

/// <summary>Tests the gRPC API against clusters of real processes.</summary>
public sealed class GrpcClusterTests(ITestOutputHelper output)
{
    private readonly int _port = Ports.Next();

    [Fact]
    [Trait("Tier", "integration")]
    public async Task Clients_read_their_own_writes_while_nodes_join_and_leave_and_crash()
    {
        await using var cluster = LocalCluster.WithFreePorts(3);
        ServerNode entry = cluster.Nodes[0];
        ServerNode leaving = cluster.Nodes[1];
        ServerNode killed = cluster.Nodes[2];
        string[] flags = ["--join", entry.Peer, "--groups", "default;replicas=1", "--memory", "64MB"];
        await entry.StartAsync([.. flags, "--grpc", $"{_port}"]);
        using var channel = GrpcChannel.ForAddress($"http://127.0.0.1:{_port}");
        var cache = new Cache.CacheClient(channel);

        await CallDuringAsync(cache, async () =>
        {
            await Task.WhenAll(leaving.StartAsync(flags), killed.StartAsync(flags));
            foreach (ServerNode node in cluster.Nodes) await cluster.SeesAsync(node, members: 3);
            await cluster.SettledAsync();
        });
        await CallDuringAsync(cache, () =>
        {
            Signals.SendTerminate(leaving.Process.Id);
            return leaving.Process.ExitAsync(Cancellation);
        });
        await cluster.SettledAsync([entry, killed]);
        await CallDuringAsync(cache, () =>
        {
            Signals.SendKill(killed.Process.Id);
            return killed.Process.ExitAsync(Cancellation);
        });

        ListMembersResponse members = await cache.ListMembersAsync(new(), Options);
        members.Members.Single(member => member.Name == killed.Name).Error.ShouldNotBeEmpty();
        entry.Process.Output.ShouldNotContain("unexpected exception");
    }

    [Theory]
    [Trait("Tier", "full")]
    [InlineData(1)]
    [InlineData(3)]
    public async Task A_hundred_concurrent_calls_of_maximum_size_fit_in_128_MB_per_node(int nodes)
    {
        var cluster = LocalCluster.WithFreePorts(nodes);
        try
        {
            foreach (ServerNode node in cluster.Nodes) node.ControlGroup = new MemoryControlGroup(128);
            await Task.WhenAll(cluster.Nodes.Select((node, i) =>
                node.StartAsync(cluster.Nodes, "--grpc", $"{(i == 0 ? _port : Ports.Next())}")));
            using var channel = GrpcChannel.ForAddress($"http://127.0.0.1:{_port}");
            var cache = new Cache.CacheClient(channel);
            ByteString message = RandomBytes(4_190_000);
            ByteString largest = RandomBytes(GrpcServer.MaxBodyBytes);
            ByteString[] keys = [.. Enumerable.Range(0, 1_000).Select(i => Bytes($"key-{i}"))];
            ByteString small = RandomBytes(4_000);
            var batch = new BatchSetRequest
            {
                Items = { keys.Select(key => new BatchSetRequest.Types.Item { Key = key, Value = small }) },
            };

            await CallHundredTimesAsync("Set", i => cache.SetAsync($"key-{i % nodes}", message));
            await CallHundredTimesAsync("Get", i => cache.GetAsync($"key-{i % nodes}"));
            await CallHundredTimesAsync("Upload", i => cache.UploadAsync(new() { Key = keys[1] }, largest));
            await CallHundredTimesAsync("Download", i => cache.DownloadAsync(new() { Key = keys[1] }));
            await CallHundredTimesAsync("BatchSet", _ => cache.BatchSetAsync(batch, Options).ResponseAsync);
            await CallHundredTimesAsync(
                "BatchGet", _ => cache.BatchGetAsync(new() { Keys = { keys } }, Options).ResponseAsync);

            foreach (ServerNode node in cluster.Nodes)
            {
                node.Process.HasExited.ShouldBeFalse(node.Process.Output);
                output.WriteLine($"{node.Name}: {node.ControlGroup!.PeakMegabytes} MB charged\n{node.Process.Output}");
                node.Process.Output.ShouldNotContain("OutOfMemory");
                node.Process.Output.ShouldNotContain("heap is full");
            }
        }
        finally
        {
            await cluster.DisposeAsync();
            foreach (ServerNode node in cluster.Nodes) node.ControlGroup?.Dispose();
        }
    }

    /// <summary>Writes and reads small, batched and streamed values while the cluster changes, and once more.</summary>
    private static async Task CallDuringAsync(Cache.CacheClient cache, Func<Task> change)
    {
        ByteString[] keys = [.. Enumerable.Range(0, 30).Select(i => Bytes($"key-{i}"))];
        Task changing = change();
        int round = 0;
        for (int roundsAfter = 0; roundsAfter < 3; round++)
        {
            if (changing.IsCompleted) roundsAfter++;
            ByteString value = Bytes($"value-{round}");
            var items = keys.Select(key => new BatchSetRequest.Types.Item { Key = key, Value = value });
            (await cache.BatchSetAsync(new() { Items = { items } }, Options)).Results.ShouldAllBe(each => each.Stored);
            (await cache.BatchGetAsync(new() { Keys = { keys } }, Options)).Results
                .ShouldAllBe(each => each.Entry != null && each.Entry.Value == value);
            await cache.SetAsync($"single-{round}", value);
            (await cache.GetAsync($"single-{round}")).ShouldNotBeNull().Value.ShouldBe(value);

            ByteString large = RandomBytes(100_000 + round);
            ByteString largeKey = Bytes($"large-{round % 10}");
            await cache.UploadAsync(new() { Key = largeKey }, large);
            try
            {
                (await cache.DownloadAsync(new() { Key = largeKey })).Value.Equals(large).ShouldBeTrue();
            }
            catch (RpcException error) when (error.StatusCode is StatusCode.Unavailable && roundsAfter == 0)
            {
                // The owner ended in the middle of the value.
            }
        }

        await changing;
    }

    /// <summary>
    /// Makes concurrent calls. On a slow machine, some may fail as busy, or be reset because this process has not read
    /// for a second. They must not fail in any other way.
    /// </summary>
    private async Task CallHundredTimesAsync(string method, Func<int, Task> call)
    {
        long start = TimeProvider.System.GetTimestamp();
        ConcurrentBag<Status> failures = [];
        await Task.WhenAll(Enumerable.Range(0, 100).Select(async i =>
        {
            try
            {
                await call(i);
            }
            catch (RpcException error)
            {
                bool isReset = error.StatusCode is StatusCode.ResourceExhausted && error.Trailers.Count == 0;
                if (error.StatusCode is not StatusCode.Unavailable && !isReset) throw;
                failures.Add(error.Status);
            }
        }));
        string counts = string.Join(", ", failures.CountBy(status => $"{status.StatusCode} {status.Detail}"));
        output.WriteLine($"{method}: {TimeProvider.System.GetElapsedTime(start).TotalSeconds:F1} s {counts}");
        failures.Count.ShouldBeLessThan(100);
    }
}

using Pinyon.Configuration;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Execution;

namespace Pinyon.Resp.Tests.Execution;

/// <summary>Tests the memory of many connections that pipeline medium values in a small server.</summary>
public sealed class PipelineMemoryTests
{
    private const int Megabyte = 1 << 20;
    private const int Connections = 150;
    private const int ValueLength = 20_000;

    private static readonly RespOptions Small = new() { BufferBytes = 6 * Megabyte, MaxCommandBytes = 6 * Megabyte };
    private static readonly TimeSpan Moment = TimeSpan.FromMilliseconds(50);

    [Fact]
    public void Medium_writes_to_a_late_owner_wait_for_memory_and_all_complete() => RespCluster.Run(2, async cluster =>
    {
        string[] keys = GetKeys(cluster, owner: 1);
        await cluster.Connect().CallAsync("SET", keys[0], "connects the nodes");
        cluster.Virtual.Delay(cluster.Virtual.Nodes[1], 2 * Moment);
        long callsBefore = CountPeerCalls(cluster);

        TestClient[] clients = [.. keys.Select(key => SendSets(cluster.Connect(), key, count: 2))];
        await cluster.Virtual.AdvanceAsync(Moment);

        RespServer server = cluster.Servers[0];
        long reservedBytes = server.Buffers.UsedBytes + server.TransitMemory.UsedBytes;
        ((CountPeerCalls(cluster) - callsBefore) * ValueLength).ShouldBeInRange(ValueLength, reservedBytes / 3);
        reservedBytes.ShouldBeLessThan(Small.BufferBytes);
        foreach (TestClient client in clients.Concat(clients)) (await client.ReadAsync()).ShouldBe("OK");
        (server.Buffers.UsedBytes + server.TransitMemory.UsedBytes).ShouldBe(0);
    }, options: Small);

    [Fact]
    public void Medium_MSETs_wait_for_memory_and_all_complete() => RespCluster.Run(2, async cluster =>
    {
        string[] keys = GetKeys(cluster, owner: 1);
        await cluster.Connect().CallAsync("SET", keys[0], "connects the nodes");
        cluster.Virtual.Delay(cluster.Virtual.Nodes[1], 2 * Moment);
        long callsBefore = CountPeerCalls(cluster);
        byte[] half = new byte[ValueLength / 2];

        TestClient[] clients = [.. keys.Select(_ => cluster.Connect())];
        foreach ((TestClient client, string key) in clients.Zip(keys))
        {
            client.Send("MSET", key, half, cluster.KeyOwnedBy(0, $"other-{key}"), half);
        }

        await cluster.Virtual.AdvanceAsync(Moment);

        RespServer server = cluster.Servers[0];
        long reservedBytes = server.Buffers.UsedBytes + server.TransitMemory.UsedBytes;
        ((CountPeerCalls(cluster) - callsBefore) * ValueLength).ShouldBeInRange(ValueLength, reservedBytes / 3);
        foreach (TestClient client in clients) (await client.ReadAsync()).ShouldBe("OK");
        (server.Buffers.UsedBytes + server.TransitMemory.UsedBytes).ShouldBe(0);
    }, options: Small);

    [Fact]
    public void Plenty_of_memory_does_not_lengthen_the_queue_to_an_owner() => RespCluster.Run(2, async cluster =>
    {
        string[] keys = GetKeys(cluster, owner: 1);
        await cluster.Connect().CallAsync("SET", keys[0], "connects the nodes");
        cluster.Virtual.Delay(cluster.Virtual.Nodes[1], 2 * Moment);
        long callsBefore = CountPeerCalls(cluster);

        TestClient[] clients = [.. keys.Concat(keys).Select(key => SendSets(cluster.Connect(), key, count: 1))];
        await cluster.Virtual.AdvanceAsync(Moment);

        ((CountPeerCalls(cluster) - callsBefore) * ValueLength).ShouldBeInRange(Megabyte, 9 * Megabyte / 2);
        foreach (TestClient client in clients) (await client.ReadAsync()).ShouldBe("OK");
        cluster.Servers[0].ForwardedBytes.UsedBytes.ShouldBe(0);
    });

    [Fact]
    public void Connections_that_wait_for_a_frozen_owner_do_not_stall_others() => RespCluster.Run(3, async cluster =>
    {
        string healthy = cluster.KeyOwnedBy(2);
        TestClient other = cluster.Connect();
        await other.CallAsync("SET", healthy, "connects the nodes");
        cluster.Virtual.Freeze(cluster.Virtual.Nodes[1]);
        foreach (string key in GetKeys(cluster, owner: 1)) SendSets(cluster.Connect(), key, count: 2);
        await cluster.Virtual.AdvanceAsync(Moment);
        cluster.Servers[0].TransitMemory.UsedBytes.ShouldBePositive();
        TimeSpan startedAt = cluster.Servers[0].Uptime;

        foreach (int length in (int[])[10, ValueLength, 60_000, 2 * Megabyte])
        {
            (await other.CallAsync("SET", healthy, new byte[length])).ShouldBe("OK");
            for (int i = 0; i < 3; i++) other.Send("GET", healthy);
            for (int i = 0; i < 3; i++) (await other.ReadReplyAsync()).Bytes.Length.ShouldBe(length);
        }

        (cluster.Servers[0].Uptime - startedAt).ShouldBeLessThan(4 * Moment);
    }, options: Small);

    [Fact]
    public void Connections_that_wait_for_a_slow_loader_do_not_stall_others()
    {
        var origin = new TaskCompletionSource();
        RespCluster.Run(
            2,
            async cluster =>
            {
                string stored = cluster.KeyOwnedBy(1, "stored");
                TestClient other = cluster.Connect();
                await other.CallAsync("SET", stored, new byte[ValueLength]);
                foreach (string missing in GetKeys(cluster, owner: 1))
                {
                    TestClient client = cluster.Connect();
                    await client.CallAsync("GET", stored);
                    for (int i = 0; i < 4; i++) client.Send("GET", missing);
                }

                await cluster.Virtual.AdvanceAsync(Moment);
                TimeSpan startedAt = cluster.Servers[0].Uptime;

                (await other.CallAsync("SET", stored, new byte[ValueLength])).ShouldBe("OK");
                (await other.PipelineAsync($"GET {stored}", $"GET {stored}", $"GET {stored}")).Length.ShouldBe(3);

                (cluster.Servers[0].Uptime - startedAt).ShouldBeLessThan(Moment);
                cluster.Servers[0].Buffers.UsedBytes.ShouldBeInRange(Megabyte, Small.BufferBytes / 2);
                origin.SetResult();
            },
            node => node.AddGroup(PinyonNodeOptions.DefaultGroup, group => group.Loader = async (_, _, token) =>
            {
                await origin.Task.WaitAsync(token);
                return LoadResult.NotFound;
            }),
            options: Small);
    }

    [Fact]
    public void Small_pipelines_pass_while_all_shared_memory_is_taken() => RespCluster.Run(2, async cluster =>
    {
        RespServer server = cluster.Servers[0];
        server.Buffers.Reserve(server.Buffers.MaxBytes);
        server.TransitMemory.Reserve(server.TransitMemory.MaxBytes);
        string[] keys = GetKeys(cluster, owner: 1)[..20];
        TestClient client = cluster.Connect();

        (await client.PipelineAsync([.. keys.Select(key => $"SET {key} {key}")])).ShouldAllBe(reply => reply == "OK");
        (await client.PipelineAsync([.. keys.Select(key => $"GET {key}")])).ShouldBe(keys);
    }, options: Small);

    [Fact]
    public void Large_commands_wait_in_order_and_without_memory() => RespCluster.Run(1, async cluster =>
    {
        RespServer server = cluster.Servers[0];
        long takenBytes = Small.BufferBytes - (Megabyte / 2);
        server.Buffers.Reserve(takenBytes);
        server.Buffers.Spare!.Reserve(1);
        TestClient[] clients = [.. Enumerable.Range(0, 10).Select(_ => cluster.Connect())];
        foreach (TestClient client in clients)
        {
            client.Send("APPEND", "key", new byte[Megabyte]);
            await cluster.Virtual.AdvanceAsync(Moment);
        }

        server.Buffers.UsedBytes.ShouldBe(takenBytes);
        (await cluster.Connect().CallAsync("SET", "medium", new byte[100_000])).ShouldBe("OK");
        server.Buffers.Spare.Release(1);

        for (int i = 0; i < clients.Length; i++) (await clients[i].ReadAsync()).ShouldBe($":{(i + 1) * Megabyte}");
    }, options: Small);

    [Fact]
    public void A_command_does_not_time_out_while_its_queue_moves() => RespCluster.Run(1, async cluster =>
    {
        // Only the spare is left, which serves one command at a time. Each slow client holds it for four seconds.
        cluster.Servers[0].Buffers.Reserve(Small.BufferBytes);
        byte[] command = TestClient.Encode("SET", "key", new byte[Megabyte]);
        TestClient[] clients = [.. Enumerable.Range(0, 12).Select(_ => cluster.Connect())];
        foreach (TestClient client in clients)
        {
            client.SendRaw(command.AsSpan(..^2));
            await cluster.Virtual.AdvanceAsync(Moment);
        }

        foreach (TestClient client in clients)
        {
            await cluster.Virtual.AdvanceAsync(TimeSpan.FromSeconds(4));
            client.SendRaw("\r\n");
            (await client.ReadAsync()).ShouldBe("OK");
        }
    }, options: Small);

    [Fact]
    public void The_allowance_of_a_connection_fits_its_share_of_the_memory_plan()
    {
        const int ObjectBytes = 4 << 10;
        const int Output = RespConnection.MaxIdleOutputBytes;
        const int Keys = PipelineMemory.FreeKeys * CommandMemory.BytesPerKey;
        const int SmallPipeline = RespConnection.ReadBytes + Keys + (2 * PipelineMemory.FreeBytes);
        const int OneCommand = ByteBuffer.MaxUncountedBytes + ByteBuffer.MinCapacity;

        MemoryPlan.AllowancePerConnection.ShouldBe(ObjectBytes + Output + Math.Max(SmallPipeline, OneCommand));
    }

    private static long CountPeerCalls(RespCluster cluster) => cluster.Servers[0].Node.Statistics.PeerCalls;

    private static string[] GetKeys(RespCluster cluster, int owner) =>
        [.. Enumerable.Range(0, Connections).Select(i => cluster.KeyOwnedBy(owner, $"key{i}-"))];

    private static TestClient SendSets(TestClient client, string key, int count)
    {
        for (int i = 0; i < count; i++) client.Send("SET", key, new byte[ValueLength]);
        return client;
    }
}

using static Pinyon.Resp.Tests.Execution.ExecutionCluster;

namespace Pinyon.Resp.Tests.Execution;

/// <summary>Tests that large and unread replies are complete, in order and bounded.</summary>
[Collection(typeof(RunsAlone))]
public sealed class LargeReplyTests
{
    [Fact]
    public void GET_of_a_large_value_on_another_node_takes_one_round_trip() => Run(_ => { }, async cluster =>
    {
        string key = cluster.KeyOwnedBy(1);
        await cluster.Connect().CallAsync("SET", key, CreateBytes(100_000));

        (await cluster.CountRoundTripsAsync($"GET {key}")).RoundTrips.ShouldBe(1);
    });

    [Fact]
    public void Concurrent_SETs_of_large_values_do_not_corrupt_each_other() => Run(_ => { }, async cluster =>
    {
        await Task.WhenAll(Enumerable.Range(0, 20).Select(async seed =>
        {
            TestClient client = cluster.Connect();
            await client.CallAsync("SET", $"first{seed}", CreateBytes(100_000, seed));
            await client.CallAsync("SET", $"second{seed}", new byte[100_000]);

            RespReply reply = await client.RequestAsync("GET", $"first{seed}");
            reply.Bytes.AsSpan().SequenceEqual(CreateBytes(100_000, seed)).ShouldBeTrue();
        }));
    });

    [Theory]
    [InlineData(0, 50_000)]
    [InlineData(1, 50_000)]
    [InlineData(0, 300_000)]
    [InlineData(1, 300_000)]
    public void Pipelined_reads_of_large_values_are_not_overtaken_by_later_writes(int owner, int length) =>
        Run(_ => { }, async cluster =>
        {
            TestClient client = cluster.Connect();
            string[] keys = [.. Enumerable.Range(0, 20).Select(i => cluster.KeyOwnedBy(owner, $"{i}-"))];
            for (int i = 0; i < keys.Length; i++) await client.CallAsync("SET", keys[i], CreateBytes(length, i));

            client.Send("GET", cluster.KeyOwnedBy(2));
            for (int i = 0; i < keys.Length; i++)
            {
                client.Send(i % 2 == 0 ? $"GET {keys[i]}" : $"GETRANGE {keys[i]} 0 -1");
                client.Send("SET", keys[i], "later");
            }

            (await client.ReadAsync()).ShouldBe("(nil)");
            for (int i = 0; i < keys.Length; i++)
            {
                (await client.ReadReplyAsync()).Bytes.AsSpan().SequenceEqual(CreateBytes(length, i)).ShouldBeTrue();
                (await client.ReadAsync()).ShouldBe("OK");
            }
        });

    [Theory]
    [InlineData(60_000)]
    [InlineData(2_000_000)]
    [Trait("Tier", "integration")]
    public void Pipelined_GETs_stop_fetching_values_while_the_client_does_not_read(int length) =>
        Run(_ => { }, async cluster =>
        {
            string key = cluster.KeyOwnedBy(1);
            TestClient client = cluster.Connect();
            await client.CallAsync("SET", key, new byte[length]);
            client.IsReading = false;

            long before = Allocations.OnThisThread();
            for (int i = 0; i < 1000; i++) client.Send("GET", key);
            await cluster.Virtual.AdvanceAsync(TimeSpan.FromSeconds(1));

            (Allocations.OnThisThread() - before).ShouldBeLessThan(10 << 20);
            client.Session.OutputBytes.ShouldBeInRange(1, 128 << 10);
            client.IsReading = true;
            (await client.ReadReplyAsync()).Bytes.Length.ShouldBe(length);
            client.Dispose();
            await cluster.Virtual.AdvanceAsync(TimeSpan.FromSeconds(1));
            cluster.Servers[0].Buffers.UsedBytes.ShouldBe(0);
        });

    [Theory]
    [InlineData(1, 100_000)]
    [InlineData(3, 100_000)]
    [InlineData(1, 700_000)]
    [InlineData(3, 700_000)]
    public void MGET_returns_large_values_of_one_slot_intact_and_frees_its_buffers(int nodes, int length) => Run(
        options => options.UseHashTags = true,
        async cluster =>
        {
            TestClient client = cluster.Connect();
            for (int i = 0; i < 3; i++) await client.CallAsync("SET", $"{{a}}{i}", CreateBytes(length, i));

            client.Send("MGET {a}0 {a}1 {a}2 {a}3");
            client.Send("DEL {a}2");
            RespReply reply = await client.ReadReplyAsync();

            for (int i = 0; i < 3; i++)
            {
                reply.Items[i].Bytes.AsSpan().SequenceEqual(CreateBytes(length, i)).ShouldBeTrue();
            }

            reply.Items[3].IsNull.ShouldBeTrue();
            (await client.ReadAsync()).ShouldBe(":1");
            cluster.Servers[0].Buffers.UsedBytes.ShouldBe(0);
        },
        nodes);
}

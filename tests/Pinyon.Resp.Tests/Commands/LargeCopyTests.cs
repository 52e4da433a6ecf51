using Pinyon.Resp.Tests.Execution;

namespace Pinyon.Resp.Tests.Commands;

/// <summary>Tests the commands that copy a whole value, with values that are copied within the store.</summary>
[Collection(typeof(RunsAlone))]
public sealed class LargeCopyTests
{
    private static readonly byte[] Value = ExecutionCluster.CreateBytes(500_000);

    [Theory]
    [InlineData("RENAME a b", "OK", "b")]
    [InlineData("RENAMENX a b", ":1", "b")]
    [InlineData("COPY a b", ":1", "b")]
    [InlineData("PINYON.TAG a second", ":1", "a")]
    public void A_value_is_not_copied_to_the_heap_and_keeps_its_attributes(string command, string reply, string key) =>
        RespCluster.Run(1, async cluster =>
        {
            TestClient client = cluster.Connect();
            await client.CallAsync("PINYON.SET", "a", Value, "EX", 100, "TAGS", "first");
            await client.PipelineAsync("SET c 1", "RENAME c b", "DEL b");

            long before = Allocations.OnThisThread();
            (await client.CallAsync(command)).ShouldBe(reply);
            (Allocations.OnThisThread() - before).ShouldBeLessThan(Value.Length / 4);

            (await client.RequestAsync("GET", key)).Bytes.ShouldBe(Value);
            (await client.CallAsync("TTL", key)).ShouldBe(":100");
            (await client.CallAsync("PINYON.TAGS", key)).ShouldBe(key is "a" ? "[first, second]" : "[first]");
        });

    [Fact]
    public void A_rename_at_another_owner_takes_one_round_trip() => ExecutionCluster.Run(_ => { }, async cluster =>
    {
        string source = cluster.KeyOwnedBy(1, "source");
        string target = cluster.KeyOwnedBy(1, "target");
        await cluster.Connect().CallAsync("SET", source, Value);

        (string[] replies, int roundTrips) = await cluster.CountRoundTripsAsync($"RENAME {source} {target}");

        replies.ShouldBe(["OK"]);
        roundTrips.ShouldBe(1);
    });

    [Fact]
    public void A_rename_survives_the_failure_of_its_owner() => ExecutionCluster.Run(
        group => group.ReplicaCount = 1,
        async cluster =>
        {
            TestClient client = cluster.Connect();
            string source = cluster.KeyOwnedBy(1, "source");
            string target = cluster.KeyOwnedBy(1, "target");
            await client.CallAsync("SET", source, Value);
            await client.CallAsync("SET", target, new byte[Value.Length]);

            (await client.CallAsync("RENAME", source, target)).ShouldBe("OK");
            cluster.Virtual.Kill(cluster.Virtual.Nodes[1]);

            (await client.RequestAsync("GET", target)).Bytes.ShouldBe(Value);
            (await client.CallAsync("GET", source)).ShouldBe("(nil)");
        });

    [Theory]
    [InlineData(100_000)]
    [InlineData(250_000)]
    [InlineData(500_000)]
    public void A_full_cache_keeps_a_value_that_is_renamed_again_and_again(int length) =>
        RunInSmallCache(EvictionScope.All, async client =>
        {
            byte[] value = Value[..length];
            for (int i = 0; i < 2_000; i++) await client.CallAsync("SET", $"other{i}", new byte[1_000]);
            (await client.CallAsync("SET", "key0", value)).ShouldBe("OK");

            for (int i = 0; i < 20; i++) (await client.CallAsync($"RENAME key{i} key{i + 1}")).ShouldBe("OK");

            (await client.RequestAsync("GET key20")).Bytes.ShouldBe(value);
            (await client.CallAsync("EXISTS key0 key19")).ShouldBe(":0");
        });

    [Fact]
    public void A_rename_that_a_full_database_refuses_changes_neither_key() =>
        RunInSmallCache(EvictionScope.None, async client =>
        {
            byte[] value = Value[..100_000];
            await client.CallAsync("MSET", "a", value, "b", "old");
            int count = 0;
            while (await client.CallAsync("SET", $"other{count}", new byte[1_000]) is "OK") count++;

            (await client.CallAsync("RENAME a b")).ShouldStartWith("-OOM");

            (await client.RequestAsync("GET a")).Bytes.ShouldBe(value);
            (await client.CallAsync("GET b")).ShouldBe("old");
        });

    private static void RunInSmallCache(EvictionScope scope, Func<TestClient, Task> test) => RespCluster.Run(
        nodes: 1,
        cluster => test(cluster.Connect()),
        node => node
            .Configure(options => options.MemoryBytes = 1 << 20)
            .AddGroup(PinyonNodeOptions.DefaultGroup, group =>
            {
                group.EvictionScope = scope;
                group.ReplicaCount = 0;
            }));
}

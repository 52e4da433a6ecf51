using Pinyon.Resp.Execution;
using static Pinyon.Resp.Tests.Execution.ExecutionCluster;

namespace Pinyon.Resp.Tests.Execution;

/// <summary>Tests <see cref="GroupOptions.StampedeTimeout"/>.</summary>
public sealed class StampedeTests
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(8);
    private static readonly TimeSpan Instant = TimeSpan.FromMilliseconds(50);

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void Later_GETs_of_a_missing_key_wait_until_the_key_is_set(int owner) => Run(Protect, async cluster =>
    {
        string key = cluster.KeyOwnedBy(owner);
        TestClient first = cluster.Connect();
        (await first.CallAsync("GET", key)).ShouldBe("(nil)");
        first.Dispose();
        TestClient[] others = [.. Enumerable.Range(0, 3).Select(node => cluster.Connect(node))];
        foreach (TestClient other in others) other.Send("GET", key);
        foreach (TestClient other in others) (await other.IsSilentAsync(TimeSpan.FromSeconds(2))).ShouldBeTrue();

        TimeSpan time = await cluster.MeasureAsync(async () =>
        {
            await cluster.Connect().CallAsync("SET", key, "v");
            foreach (TestClient other in others) (await other.ReadAsync()).ShouldBe("v");
        });

        time.ShouldBeLessThan(Instant);
    });

    [Fact]
    public void GETs_of_keys_that_are_never_set_wait_for_one_timeout_in_total() => Run(Protect, async cluster =>
    {
        string[] gets = [.. CreateKeys(5).Select(key => $"GET {key}")];
        await cluster.Connect().PipelineAsync(gets);

        TimeSpan time = await cluster.MeasureAsync(async () =>
        {
            string[][] replies =
                await Task.WhenAll(Enumerable.Range(0, 3).Select(node => cluster.Connect(node).PipelineAsync(gets)));
            replies.SelectMany(each => each).ShouldAllBe(reply => reply == "(nil)");
        });

        time.ShouldBe(Timeout, tolerance: Instant);
    });

    [Fact]
    public void A_connection_waits_for_no_other_client_while_holding_a_load_lease() => Run(Protect, async cluster =>
    {
        TestClient client = cluster.Connect();
        await cluster.Connect().CallAsync("GET foreign");

        TimeSpan time = await cluster.MeasureAsync(async () =>
            (await client.PipelineAsync("GET own", "GET own", "GET foreign", "SET own 1"))
                .ShouldBe(["(nil)", "(nil)", "(nil)", "OK"]));
        client.Send("GET foreign");

        time.ShouldBeLessThan(Instant);
        (await client.IsSilentAsync()).ShouldBeTrue();
    });

    [Fact]
    public void GET_does_not_wait_for_its_own_lease_after_lease_tracking_overflows() => Run(Protect, async cluster =>
    {
        TestClient client = cluster.Connect();
        string[] keys = CreateKeys(StampedeGuard.MaxTrackedLeases + 1);
        await client.PipelineAsync([.. keys.Select(key => $"GET {key}")]);
        await client.PipelineAsync([.. keys[..^1].Select(key => $"SET {key} v")]);

        (await cluster.MeasureAsync(() => client.CallAsync("GET", keys[^1]))).ShouldBeLessThan(Instant);
    });

    [Fact]
    public void A_waiting_GET_flushes_earlier_replies_and_is_not_overtaken_by_a_SET() => Run(Protect, async cluster =>
    {
        string key = cluster.KeyOwnedBy(1);
        TestClient first = cluster.Connect();
        TestClient second = cluster.Connect();
        await first.CallAsync("GET", key);
        second.Send("DEL", cluster.KeyOwnedBy(2));
        second.Send("GET", key);
        second.Send("SET", key, "second");
        (await cluster.MeasureAsync(second.ReadAsync)).ShouldBeLessThan(Instant);

        await first.CallAsync("SET", key, "first");

        (await second.ReadAsync(), await second.ReadAsync()).ShouldBe(("first", "OK"));
        (await first.CallAsync("GET", key)).ShouldBe("second");
    });

    [Fact]
    public void A_waiting_GET_returns_nil_if_the_owner_of_the_key_crashes() => Run(Protect, async cluster =>
    {
        string key = cluster.KeyOwnedBy(2);
        TestClient client = cluster.Connect();
        await cluster.Connect().CallAsync("GET", key);
        client.Send("GET", key);
        (await client.IsSilentAsync()).ShouldBeTrue();

        cluster.Virtual.Kill(cluster.Virtual.Nodes[2]);

        (await client.ReadAsync()).ShouldBe("(nil)");
    });

    private static void Protect(GroupOptions options) => options.StampedeTimeout = Timeout;
}

using Pinyon.Loading;
using Pinyon.Reports;
using Pinyon.Testing;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;
using Reply = Pinyon.Tests.Loading.VirtualOrigin.Reply;

namespace Pinyon.Tests.Loading;

/// <summary>After a key's first failure, stale values return at once, while reloads back off.</summary>
public sealed class FailingOriginTests
{
    private const int Hangs = 600_000;

    private static readonly string[] Keys = ["{t}pine", "{t}oak", "{t}elm"];

    [Fact]
    public void A_hanging_origin_delays_only_the_first_read_of_each_stale_key() => Run(async origin =>
    {
        origin.Latency = _ => Hangs;
        foreach (string key in Keys) (await origin.GetAsync(key)).Text.ShouldBe("nut");

        for (int i = 0; i < 90; i++)
        {
            (await origin.GetAsync(Keys[i % 3], node: i / 3)).ShouldBe(new Reply("nut", 0));
            await origin.PassAsync(300);
        }

        origin.Latency = _ => 200;
        for (int i = 0; i < 25 && (await origin.GetAsync(Keys[0])).Text == "nut"; i++) await origin.PassAsync(1000);
        (await origin.GetAsync(Keys[0])).Text.ShouldBe("new");
    });

    [Fact]
    public void A_failing_origin_is_retried_with_increasing_backoff() => Run(async origin =>
    {
        origin.Respond = (_, _) => LoadResult.Failed("down");

        for (int i = 0; i < 150; i++)
        {
            (await origin.GetAsync(Keys[0], node: i)).ShouldBe(new Reply("nut", i == 0 ? 200 : 0));
            await origin.PassAsync(200);
        }

        origin.Requests.ShouldBeInRange(4, 7);
    });

    [Fact]
    public void Only_the_hanging_key_is_served_stale_while_other_keys_load() => Run(async origin =>
    {
        origin.Latency = key => key == Keys[0] ? Hangs : 200;
        await origin.GetAsync(Keys[0]);
        await origin.GetAsync("{t}other");

        for (int i = 0; i < 10; i++)
        {
            (await origin.GetAsync(Keys[0])).ShouldBe(new Reply("nut", 0));
            (await origin.GetAsync(Keys[1])).ShouldBe(new Reply("new", 200));
            await origin.PassAsync(2500);
        }
    });

    [Fact]
    public void After_one_timeout_a_partly_hanging_origin_delays_stale_reads_only_briefly() => Run(async origin =>
    {
        origin.Latency = key => key == Keys[2] ? 200 : Hangs;
        await origin.GetAsync(Keys[0]);
        await origin.GetAsync(Keys[2]);
        await origin.PassAsync(300);

        (await origin.GetAsync(Keys[1])).ShouldBe(new Reply("nut", 500));
        (await origin.GetAsync(Keys[1])).ShouldBe(new Reply("nut", 0));
    });

    [Fact]
    public void After_many_loads_hang_other_keys_are_served_stale_without_delay() => Run(async origin =>
    {
        origin.Latency = _ => Hangs;
        await Task.WhenAll(Enumerable.Range(0, 16).Select(i => origin.GetAsync($"{{t}}{i}")));

        foreach (string key in Keys) (await origin.GetAsync(key)).ShouldBe(new Reply("nut", 0));
    });

    [Theory]
    [InlineData(100, 10, 2000)]
    [InlineData(15, 1500, 400)]
    [InlineData(15, Hangs, 400)]
    public void Failing_keys_are_reported_while_other_keys_stay_fresh(int count, int broken, int healthy) =>
        Run(async origin =>
        {
            origin.Latency = key => Keys.Contains($"{key}") ? healthy : broken;
            origin.Respond = (key, _) =>
                Keys.Contains($"{key}") ? ScriptedLoader.Text("new") : LoadResult.Failed("bad");
            await Task.WhenAll(Enumerable.Range(0, count).Select(i => origin.GetAsync($"{{t}}{i}")));

            foreach (string key in Keys) (await origin.GetAsync(key)).Text.ShouldBe("new");

            IEnumerable<string> problems =
            origin.Cluster.Nodes.Select(node => node.Node.FindProblem(HealthProblem.Origin)).OfType<string>();
            problems.ShouldHaveSingleItem().ShouldContain($"for {count} of its keys");
            await origin.PassAsync(75_000);
            problems.ShouldBeEmpty();
        });

    [Fact]
    public void A_slow_owner_with_a_hanging_origin_returns_the_stale_value_in_time() => Run(async origin =>
    {
        origin.Latency = _ => Hangs;
        origin.Cluster.Delay(origin.Cluster.GetOwner(Keys[0], "loaded"), TimeSpan.FromMilliseconds(200));

        Reply[] replies = await Task.WhenAll(Enumerable.Range(0, 3).Select(node => origin.GetAsync(Keys[0], node)));

        replies.ShouldAllBe(reply => reply.Text == "nut");
    });

    [Theory]
    [InlineData(100)]
    [InlineData(2000)]
    public void No_read_fails_when_the_owner_is_replaced_while_the_origin_hangs(int leavesAfter) => Run(async origin =>
    {
        origin.Latency = _ => Hangs;
        VirtualNode owner = origin.Cluster.GetOwner(Keys[0], "loaded");
        CacheGroup caller = origin.Cluster.Nodes.First(node => node != owner).GetGroup("loaded");
        Task<CacheEntry?[]> reads = Task.WhenAll(Enumerable.Range(0, 60).Select(async i =>
        {
            await origin.PassAsync(100 * i);
            return await caller.GetAsync(Keys[i % 3]);
        }));

        await origin.PassAsync(leavesAfter);
        await origin.Cluster.StopAsync(owner);
        await origin.Cluster.AddAsync();

        (await reads).ShouldAllBe(entry => ScriptedLoader.TextOf(entry) == "nut");
    });

    [Fact]
    public void A_batch_read_starts_a_reload_after_a_failed_load() => Run(async origin =>
    {
        origin.Respond = (_, _) => LoadResult.Failed("down");
        await origin.GetAsync(Keys[0]);

        for (int node = 0; node < 3; node++)
        {
            await origin.PassAsync(11_000);
            ScriptedLoader.TextOf((await origin[node].GetManyAsync([Keys[0]]))[0].Entry).ShouldBe("nut");
            origin.Requests.ShouldBe(2 + node);
        }
    });

    [Fact]
    public void Failing_keys_beyond_the_tracking_limit_share_one_backoff()
    {
        var time = new ManualTimeProvider();
        var health = new OriginHealth(new MonotonicTime(time), maxConcurrentLoads: 256);
        for (ulong key = 1; key <= OriginHealth.MaxFailingKeys + 1; key++) health.RecordFailure(key, isSlow: false);

        health.AllowsReload(0).ShouldBeFalse();
        time.Advance(TimeSpan.FromSeconds(1));
        health.AllowsReload(0).ShouldBeTrue();

        time.Advance(OriginHealth.FailureLifetime);
        health.Tick();
        health.IsFailing(1).ShouldBeFalse();
    }

    // Runs a test on keys whose cached value "nut" has expired, and whose value at the origin is "new".
    private static void Run(Func<VirtualOrigin, Task> test) => VirtualOrigin.Run(
        nodes: 3,
        group =>
        {
            group.UseHashTags = true;
            group.TimeToLive = TimeSpan.FromSeconds(2);
            group.StaleIfError = TimeSpan.FromHours(1);
        },
        async origin =>
        {
            foreach (string key in Keys) await origin.GetAsync(key);
            await origin.PassAsync(2000);
            origin.Requests = 0;
            origin.Respond = (_, _) => ScriptedLoader.Text("new");
            await test(origin);
        });
}

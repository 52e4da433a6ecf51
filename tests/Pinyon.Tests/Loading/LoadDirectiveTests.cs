using Reply = Pinyon.Tests.Loading.VirtualOrigin.Reply;

namespace Pinyon.Tests.Loading;

/// <summary>A loader's result decides whether it is shared, served when stale, and reloaded conditionally.</summary>
public sealed class LoadDirectiveTests
{
    private static readonly LoadResult Nut = ScriptedLoader.Text("nut") with { Validator = "v1", Tags = ["tree"] };

    [Fact]
    public void A_private_result_is_loaded_per_caller_within_the_concurrency_limit() => Run(async origin =>
    {
        origin.Respond = (_, _) => ScriptedLoader.Text($"{origin.Requests}") with { IsPrivate = true };

        Reply[] first = await Task.WhenAll(Enumerable.Range(0, 9).Select(node => origin.GetAsync("pine", node)));
        Reply[] later = await Task.WhenAll(Enumerable.Range(0, 3).Select(node => origin.GetAsync("pine", node)));

        first.Concat(later).Select(reply => reply.Text).ShouldBeUnique();
        (origin.Requests, origin.PeakConcurrency).ShouldBe((12, 4));
        later.ShouldAllBe(reply => reply.Milliseconds == 200);
    });

    [Theory]
    [InlineData(1700)]
    [InlineData(2800)]
    public void Every_caller_in_the_first_burst_gets_a_private_result_from_a_slow_origin(int latency) =>
        Run(async origin =>
        {
            origin.Latency = _ => latency;
            origin.Respond = (_, _) => ScriptedLoader.Text($"{origin.Requests}") with { IsPrivate = true };

            Task<Reply>[] reads = [.. Enumerable.Range(0, 4).Select(node => origin.GetAsync("pine", node))];
            string batch = ScriptedLoader.TextOf((await origin[1].GetManyAsync(["oak", "pine"]))[1].Entry);

            string[] values = [batch, .. (await Task.WhenAll(reads)).Select(reply => reply.Text)];
            values.ShouldAllBe(value => value.All(char.IsDigit));
            values.ShouldBeUnique();
            origin.Requests.ShouldBe(6);
        });

    [Theory]
    [InlineData(null, 5, "nut")]
    [InlineData(null, 15, "LoadFailed")]
    [InlineData(0, 5, "LoadFailed")]
    [InlineData(20, 15, "nut")]
    public void StaleIfError_on_a_load_result_overrides_the_group_setting(int? period, int age, string expected) =>
        Run(async origin =>
        {
            origin.Respond = (_, _) => Nut with { StaleIfError = period * TimeSpan.FromSeconds(1) };
            await origin.GetAsync("pine");
            await origin.PassAsync(1000 * age);
            origin.Respond = (_, _) => LoadResult.Failed("down");

            for (int node = 0; node < 3; node++) (await origin.GetAsync("pine", node)).Text.ShouldBe(expected);
        });

    [Fact]
    public void No_caller_is_told_that_it_may_keep_an_uncacheable_value() => Run(async origin =>
    {
        origin.Respond = (_, _) => Nut with { IsCacheable = false };

        for (int node = 0; node < 3; node++)
        {
            CacheEntry entry = (await origin[node].GetAsync("pine")).ShouldNotBeNull();
            entry.TimeToLive.ShouldBe(TimeSpan.FromMilliseconds(1));
        }
    });

    [Fact]
    public void After_a_refusal_no_member_serves_the_old_value_even_after_a_failover() => Run(async origin =>
    {
        await origin.GetAsync("pine");
        await origin.PassAsync(2500);
        origin.Respond = (_, _) => LoadResult.Refused("forbidden");
        Reply[] waiting = await Task.WhenAll(Enumerable.Range(0, 3).Select(node => origin.GetAsync("pine", node)));
        waiting.ShouldAllBe(reply => reply.Text == "LoadFailed");

        origin.Respond = (_, _) => LoadResult.Failed("down");
        await origin.PassAsync(500);
        origin.Cluster.Kill(origin.Cluster.GetOwner("pine"));

        for (int node = 0; node < 2; node++) (await origin.GetAsync("pine", node)).Text.ShouldBe("LoadFailed");
    });

    [Fact]
    public void NotModified_renews_the_value_and_its_tags_even_after_a_failover() => Run(async origin =>
    {
        origin.Respond = (_, _) => Nut;
        await origin.GetAsync("pine");
        origin.Respond = (_, context) => context.Validator == "v1" ? LoadResult.NotModified : LoadResult.NotFound;
        await origin.PassAsync(20_000);
        (await origin.GetAsync("pine")).ShouldBe(new Reply("nut", 200));

        await origin.PassAsync(3000);
        origin.Cluster.Kill(origin.Cluster.GetOwner("pine"));
        (await origin.GetAsync("pine")).Text.ShouldBe("nut");
        (await origin.GetAsync("pine")).ShouldBe(new Reply("nut", 0));

        await origin[0].RemoveByTagAsync("tree");
        (await origin.GetAsync("pine")).Text.ShouldBe("NotFound");
    });

    [Fact]
    public void NotModified_triggers_a_full_load_if_the_value_was_removed_meanwhile() => Run(async origin =>
    {
        origin.Respond = (_, _) => Nut with { TimeToLive = TimeSpan.Zero };
        await origin.GetAsync("pine");
        origin.Respond = (_, load) => load.Validator is null ? ScriptedLoader.Text("new") : LoadResult.NotModified;

        Task<Reply> reply = origin.GetAsync("pine");
        await origin.PassAsync(100);
        await origin[0].RemoveByTagAsync("tree");

        (await reply).ShouldBe(new Reply("new", 400));
    });

    private static void Run(Func<VirtualOrigin, Task> test) => VirtualOrigin.Run(
        nodes: 3,
        group =>
        {
            group.TimeToLive = TimeSpan.FromSeconds(2);
            group.StaleIfError = TimeSpan.FromSeconds(10);
            group.MaxConcurrentLoads = 4;
            group.ReplicaCount = 1;
        },
        test);
}

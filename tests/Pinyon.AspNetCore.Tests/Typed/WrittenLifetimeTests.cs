using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Typed;

/// <summary>Tests how long a typed group serves an object that the application has written.</summary>
public sealed class WrittenLifetimeTests
{
    private const string Loaded = "loaded";
    private const string Written = "written";

    [Theory]
    [InlineData(false, "default", 60)]
    [InlineData(false, "group", 100)]
    [InlineData(false, "entry", 20)]
    [InlineData(false, "refresh", 30)]
    [InlineData(true, "default", 60)]
    [InlineData(true, "group", 100)]
    [InlineData(true, "entry", 20)]
    [InlineData(true, "refresh", 30)]
    public void A_written_object_is_served_as_long_as_a_loaded_one(bool isClient, string source, int seconds)
    {
        var life = TimeSpan.FromSeconds(seconds);
        VirtualCluster.Run(nodes: 1, isClient ? static _ => { } : Register, async cluster =>
        {
            VirtualNode node = isClient ? await cluster.AddClientAsync(Register) : cluster.Nodes[0];
            ITypedGroup<int, string> texts = Texts(node);
            await texts.SetAsync(1, Written);
            await texts.SetManyAsync([new(2, Written)]);
            await cluster.AdvanceAsync(0.8 * life);
            (await texts.GetAsync(1), await texts.GetAsync(2)).ShouldBe((Written, Written));

            // The first read only starts a refresh.
            await cluster.AdvanceAsync(0.21 * life);
            await texts.GetManyAsync([1, 2]);
            await cluster.AdvanceAsync(TimeSpan.FromMilliseconds(100));

            (await texts.GetAsync(1), await texts.GetAsync(2)).ShouldBe((Loaded, Loaded));
        });

        void Register(PinyonBuilder pinyon) => pinyon.AddGroup<int, string>(
            "texts",
            LoadAsync,
            group =>
            {
                if (source is "group") group.TimeToLive = life;
                if (source is "refresh") group.RefreshAfter = life;
            },
            (_, _) => new() { TimeToLive = source is "entry" ? life : null });
    }

    [Theory]
    [InlineData(null)]
    [InlineData(500)]
    public void An_infinite_write_leaves_the_lifetime_to_the_group(int? seconds) => VirtualCluster.Run(
        nodes: 1,
        pinyon => pinyon.AddGroup<int, string>("texts", LoadAsync, group =>
        {
            group.TimeToLive = seconds * TimeSpan.FromSeconds(1);
            group.JitterRatio = 0;
        }),
        async cluster =>
        {
            ITypedGroup<int, string> texts = Texts(cluster.Nodes[0]);
            var unlimited = new TypedEntryOptions { TimeToLive = Timeout.InfiniteTimeSpan };

            await texts.SetAsync(1, Written, unlimited);
            await texts.SetManyAsync([new(2, Written)], unlimited);
            await texts.Untyped.SetAsync("3", new CacheValue("bytes"u8.ToArray()));

            (await texts.Untyped.GetManyAsync(["1", "2", "3"]))
                .Select(each => (int?)each.Entry!.Value.TimeToLive?.TotalSeconds).ShouldBe([seconds, seconds, seconds]);
        });

    [Fact]
    public void A_written_object_stays_in_a_group_without_a_loader() => VirtualCluster.Run(
        nodes: 1,
        pinyon => pinyon.AddTypedGroup<string>("texts"),
        async cluster =>
        {
            ITypedGroup<string> texts = cluster.Nodes[0].Get<ITypedGroup<string>>();

            await texts.SetAsync("a", Written);

            (await texts.Untyped.GetAsync("a"))!.Value.TimeToLive.ShouldBeNull();
        });

    [Fact]
    public void A_written_object_that_its_entry_options_exclude_is_not_kept() => VirtualCluster.Run(
        nodes: 1,
        pinyon => pinyon.AddGroup<int, string>("texts", LoadAsync, null, (_, _) => TypedEntryOptions.DoNotCache),
        async cluster =>
        {
            await Texts(cluster.Nodes[0]).SetAsync(1, Written);
            await cluster.AdvanceAsync(TimeSpan.FromMilliseconds(1));

            (await Texts(cluster.Nodes[0]).GetAsync(1)).ShouldBe(Loaded);
        });

    [Fact]
    public void A_failed_removal_of_a_tag_is_repeated() => VirtualCluster.Run(
        nodes: 1,
        pinyon => pinyon.AddGroup<int, string>("texts", LoadAsync),
        async cluster =>
        {
            VirtualNode client = await cluster.AddClientAsync();
            ITypedGroup<int, string> texts = Texts(cluster.Nodes[0]);
            await texts.SetAsync(1, Written, new() { Tags = ["old"], TimeToLive = TimeSpan.FromDays(1) });
            await texts.SetAsync(2, Written, new() { Tags = ["other"], TimeToLive = TimeSpan.FromDays(1) });
            await Assert.ThrowsAsync<ArgumentException>(async () => await Texts(client).RemoveByTagAsync(""));
            cluster.Partition(client);
            await cluster.AdvanceAsync(TimeSpan.FromSeconds(30));
            await Assert.ThrowsAsync<CacheException>(async () => await Texts(client).RemoveByTagAsync("old"));

            await cluster.HealAsync();
            await cluster.AdvanceAsync(TimeSpan.FromSeconds(10));

            (await texts.GetAsync(1), await texts.GetAsync(2)).ShouldBe((Loaded, Written));
        });

    private static Task<string> LoadAsync(int id, CancellationToken cancellationToken) => Task.FromResult(Loaded);

    private static ITypedGroup<int, string> Texts(VirtualNode node) => node.Get<ITypedGroup<int, string>>();
}

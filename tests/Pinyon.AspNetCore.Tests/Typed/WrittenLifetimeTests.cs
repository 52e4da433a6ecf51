using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Pinyon.AspNetCore.Hybrid.Freshness;
using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Typed;

/// <summary>Tests how long a typed group serves an object that the application has written.</summary>
public sealed class WrittenLifetimeTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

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
        VirtualCluster.Run(nodes: 1, !isClient ? Register : static _ => { }, async cluster =>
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

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_write_that_its_entry_options_exclude_removes_the_key(bool isBatch) => VirtualCluster.Run(
        nodes: 1,
        pinyon => pinyon.AddGroup<int, string>(
            "texts",
            (_, _) => throw new IOException("The origin is down."),
            group => group.StaleIfError = TimeSpan.FromHours(1),
            (_, text) => text is "secret" ? TypedEntryOptions.DoNotCache : default),
        async cluster =>
        {
            ITypedGroup<int, string> texts = Texts(cluster.Nodes[0]);
            await texts.SetManyAsync([new(1, Written), new(2, Written)]);

            if (isBatch)
            {
                (await texts.SetManyAsync([new(1, "secret"), new(2, Written), new(3, "secret")]))
                    .Select(each => $"{each.Key}{each.Error}").ShouldBe(["1", "2", "3"]);
            }
            else
            {
                await texts.SetAsync(1, "secret");
            }

            await cluster.AdvanceAsync(TimeSpan.FromSeconds(1));
            await Assert.ThrowsAsync<CacheException>(async () => await texts.GetAsync(1, Cancellation));
            (await texts.GetAsync(2)).ShouldBe(Written);
        });

    [Fact]
    public void A_written_object_has_the_tags_of_its_entry_options_by_default() => VirtualCluster.Run(
        nodes: 1,
        pinyon => pinyon.AddGroup<int, string>("texts", LoadAsync, null, (_, _) => new() { Tags = ["all"] }),
        async cluster =>
        {
            ITypedGroup<int, string> texts = Texts(cluster.Nodes[0]);
            await texts.SetAsync(1, Written);
            await texts.SetManyAsync([new(2, Written)], new() { TimeToLive = TimeSpan.FromDays(1) });
            await texts.SetAsync(3, Written, new() { Tags = ["own"] });

            await texts.RemoveByTagAsync("all");

            (await texts.GetManyAsync([1, 2, 3])).Select(each => each.Value).ShouldBe([Loaded, Loaded, Written]);
        });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_removal_of_a_tag_that_is_already_canceled_does_nothing(bool isTracked) => VirtualCluster.Run(
        nodes: 1,
        pinyon => AddTexts(pinyon, isTracked),
        async cluster =>
        {
            ITypedGroup<int, string> texts = Texts(cluster.Nodes[0]);
            await texts.SetAsync(1, Written, new() { Tags = ["old"] });

            await Assert.ThrowsAnyAsync<OperationCanceledException>(
                async () => await texts.RemoveByTagAsync("old", new CancellationToken(canceled: true)));

            (await texts.GetAsync(2)).ShouldBe(Loaded);
            await cluster.AdvanceAsync(TimeSpan.FromSeconds(10));
            (await texts.GetAsync(1)).ShouldBe(Written);
        });

    [Theory]
    [InlineData(false, Written)]
    [InlineData(true, Loaded)]
    public void Only_a_tracked_group_repeats_a_failed_removal(bool isTracked, string expected) => VirtualCluster.Run(
        nodes: 1,
        pinyon => AddTexts(pinyon, isTracked),
        async cluster =>
        {
            VirtualNode client = await cluster.AddClientAsync();
            ITypedGroup<int, string> texts = Texts(cluster.Nodes[0]);
            await texts.SetAsync(1, Written, new() { Tags = ["old"], TimeToLive = TimeSpan.FromDays(1) });
            await texts.SetAsync(2, Written, new() { Tags = ["other"], TimeToLive = TimeSpan.FromDays(1) });
            await Assert.ThrowsAsync<ArgumentException>(
                async () => await Texts(client).RemoveByTagAsync("", Cancellation));
            cluster.Partition(client);
            await cluster.AdvanceAsync(TimeSpan.FromSeconds(30));
            await Assert.ThrowsAsync<CacheException>(
                async () => await Texts(client).RemoveByTagAsync("old", Cancellation));

            await cluster.HealAsync();
            await cluster.AdvanceAsync(TimeSpan.FromSeconds(10));

            (await texts.GetAsync(1), await texts.GetAsync(2)).ShouldBe((expected, Written));
        });

    private static void AddTexts(PinyonBuilder pinyon, bool isTracked)
    {
        pinyon.AddGroup<int, string>("texts", LoadAsync);
        if (isTracked) pinyon.Services.AddSingleton<IPostConfigureOptions<PinyonOptions>, TrackedLoader.Installer>();
    }

    private static Task<string> LoadAsync(int id, CancellationToken cancellationToken) => Task.FromResult(Loaded);

    private static ITypedGroup<int, string> Texts(VirtualNode node) => node.Get<ITypedGroup<int, string>>();
}

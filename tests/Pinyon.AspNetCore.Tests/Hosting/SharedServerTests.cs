using System.Buffers;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Hosting.Internal;
using Microsoft.Extensions.Options;
using Pinyon.AspNetCore.Tests.Distributed;
using Pinyon.Testing;
using Pinyon.TestKit;
using ZiggyCreatures.Caching.Fusion;

namespace Pinyon.AspNetCore.Tests.Hosting;

/// <summary>Tests several applications that use the same cluster.</summary>
public sealed class SharedServerTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("shop", "blog", false)]
    [InlineData("shop", null, false)]
    [InlineData("shop", "shop", true)]
    [InlineData("", null, true)]
    [InlineData("", "", true)]
    public void Only_applications_with_the_same_prefix_share_entries_and_clears(
        string? prefix, string? otherPrefix, bool shares) => Run(async cluster =>
    {
        VirtualNode one = await cluster.AddClientAsync(Named("One", prefix));
        VirtualNode other = await cluster.AddClientAsync(Named("Other", otherPrefix));
        await GetAsync(one, "one");
        await one.Get<IDistributedCache>().SetStringAsync("session", "one", Token);

        (await GetAsync(other, "other")).ShouldBe(shares ? "one" : "other");
        (await other.Get<IDistributedCache>().GetStringAsync("session", Token)).ShouldBe(shares ? "one" : null);
        await other.Get<HybridCache>().RemoveByTagAsync("*", Token);
        (await GetAsync(one, "again")).ShouldBe(shares ? "again" : "one");
    });

    [Theory]
    [InlineData("Blog", null, false)]
    [InlineData("Blog", "", true)]
    [InlineData("Shop", null, true)]
    public void An_application_without_a_prefix_reads_no_entry_of_an_application_that_has_stopped(
        string name, string? prefix, bool shares) => Run(async cluster =>
    {
        VirtualNode shop = await cluster.AddClientAsync(Named("Shop", prefix: null));
        await GetAsync(shop, "shop");
        await shop.Get<HybridCache>().SetAsync("count", 7, cancellationToken: Token);
        await shop.Get<ITypedGroup<int[]>>().SetAsync("ids", [7], cancellationToken: Token);
        await shop.Get<IDistributedCache>().SetStringAsync("note", "shop", Token);
        await cluster.StopAsync(shop);

        VirtualNode other = await cluster.AddClientAsync(Named(name, prefix));

        (await GetAsync(other, "other")).ShouldBe(shares ? "shop" : "other");
        (await other.Get<PinyonHybridCache>().TryGetAsync<int>("count", null, Token)).Found.ShouldBe(shares);
        (await other.Get<ITypedGroup<int[]>>().GetAsync("ids", Token) is not null).ShouldBe(shares);
        var notes = other.Get<IBufferDistributedCache>();
        (await notes.GetStringAsync("note", Token)).ShouldBe(shares ? "shop" : null);
        (await notes.TryGetAsync("note", new ArrayBufferWriter<byte>(), Token)).ShouldBe(shares);
    });

    [Fact]
    public void Applications_without_a_prefix_load_their_own_values_at_the_same_time() => Run(async cluster =>
    {
        string[] names = ["Shop", "Blog", "Shop", "Blog"];
        VirtualNode[] nodes = await Task.WhenAll(names.Select(name => cluster.AddClientAsync(Named(name, null))));

        for (int round = 0; round < 3; round++) (await Task.WhenAll(nodes.Zip(names, LoadAsync))).ShouldBe(names);

        async Task<string> LoadAsync(VirtualNode node, string name) =>
            await node.Get<HybridCache>().GetOrCreateAsync("title", async _ =>
            {
                await cluster.AdvanceAsync(TimeSpan.FromMilliseconds(100));
                return name;
            });
    });

    [Fact]
    public void A_renamed_application_keeps_its_sessions_and_invalidates_its_older_instances() => Run(async cluster =>
    {
        const string Session = "0f8fad5b-d9cb-469f-a165-70867728950e";
        VirtualNode older = await cluster.AddClientAsync(Named("Shop", prefix: null));
        VirtualNode renamed = await cluster.AddClientAsync(Named("Store", prefix: null));
        await older.Get<IDistributedCache>().SetStringAsync(Session, "cart", Token);
        await GetAsync(older, "old");

        await renamed.Get<HybridCache>().RemoveAsync("user:7", Token);

        (await GetAsync(older, "new")).ShouldBe("new");
        (await renamed.Get<IDistributedCache>().GetStringAsync(Session, Token)).ShouldBe("cart");
    });

    [Fact]
    public void FusionCache_reads_no_entry_of_another_application_but_respects_its_tag_removals() =>
        Run(async cluster =>
        {
            IFusionCache shop = await AddFusionCacheAsync("Shop"), blog = await AddFusionCacheAsync("Blog");
            await cluster.InRealTimeAsync(async () =>
            {
                await shop.SetAsync("pine", 1, tags: ["trees"], token: Token);
                await shop.SetAsync("jay", 1, token: Token);
                (await blog.GetOrDefaultAsync<int>("jay", token: Token)).ShouldBe(0);
                await blog.RemoveByTagAsync("trees", token: Token);
            });

            IFusionCache late = await AddFusionCacheAsync("Shop");

            await cluster.InRealTimeAsync(async () =>
            {
                (await late.GetOrDefaultAsync<int>("pine", token: Token)).ShouldBe(0);
                (await late.GetOrDefaultAsync<int>("jay", token: Token)).ShouldBe(1);
            });

            async Task<IFusionCache> AddFusionCacheAsync(string name) =>
                (await cluster.AddClientAsync(Named(name, prefix: null) + (pinyon => pinyon.Services
                    .AddFusionCache()
                    .WithPinyon()
                    .WithSystemTextJsonSerializer()
                    .WithDefaultEntryOptions(entry => entry
                        .SetDuration(TimeSpan.FromHours(1)).AllowBackgroundBackplaneOperations = false))))
                .Get<IFusionCache>();
        });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Code_and_configuration_use_the_names_without_the_prefix(bool isClient) => Run(async cluster =>
    {
        string? loadedGroup = null;
        Action<PinyonBuilder> configure = Named("Shop", "shop", "Pinyon:Groups:users:TimeToLive=1h");
        configure += pinyon => pinyon.AddGroup("users", group => group.Loader = (_, context, _) =>
        {
            loadedGroup = context.GroupName;
            return new(LoadResult.Found(new byte[1]));
        });
        VirtualNode shop = await (isClient ? cluster.AddClientAsync(configure) : cluster.AddAsync(configure));

        var users = shop.Services.GetRequiredKeyedService<CacheGroup>("users");
        await users.GetAsync("7", Token);

        loadedGroup.ShouldBe("users");
        shop.GetGroup(users.Name).ShouldBeSameAs(users);
        cluster.GetOwner("7").Node.GetLocalGroup("shop.users").Options.TimeToLive.ShouldBe(TimeSpan.FromHours(1));
    });

    [Theory]
    [InlineData("Blog", null, null, 1, 1)]
    [InlineData("Blog", "", null, 0, 1)]
    [InlineData("Blog", "", "", 0, 0)]
    [InlineData("Blog", "shop", "shop", 0, 0)]
    [InlineData("Blog", "shop", null, 0, 0)]
    [InlineData("Shop", null, null, 0, 0)]
    public void An_application_that_shares_a_group_without_saying_so_is_warned_once(
        string otherName, string? prefix, string? otherPrefix, int warnings, int otherWarnings) => Run(async cluster =>
    {
        VirtualNode shop = await cluster.AddClientAsync(Named("Shop", prefix));
        VirtualNode other = await cluster.AddClientAsync(Named(otherName, otherPrefix));
        CountWarnings(other).ShouldBe(otherWarnings);

        await cluster.AdvanceAsync(TimeSpan.FromMinutes(1));

        CountWarnings(shop).ShouldBe(warnings);
        CountWarnings(other).ShouldBe(otherWarnings);
        CountWarnings(cluster.Nodes[0]).ShouldBe(otherWarnings);
    });

    [Fact]
    public void Embedded_applications_that_share_a_group_are_warned_too() =>
        VirtualCluster.Run(nodes: 1, Named("Shop", prefix: null), async cluster =>
        {
            await cluster.AddAsync(Named("Blog", prefix: null));

            cluster.Nodes.Select(CountWarnings).ShouldBe([1, 1]);
        });

    [Theory]
    [InlineData("shop.web", 1, "GroupPrefix must consist of")]
    [InlineData("s", 250, "GroupPrefix is too long")]
    public async Task An_invalid_prefix_fails_startup(string text, int repetitions, string expected)
    {
        using var app = new Application(
            null, $"Pinyon:GroupPrefix={string.Concat(Enumerable.Repeat(text, repetitions))}");

        var error = await Should.ThrowAsync<OptionsValidationException>(app.StartAsync);

        error.Failures.ShouldHaveSingleItem().ShouldStartWith(expected);
    }

    [Fact]
    public async Task FusionCache_notifies_only_the_instances_with_the_same_prefix()
    {
        await using var instances = new Instances(1, 0, 1);
        var prefixes = new Queue<string>(["shop", "shop", "blog"]);
        await instances.StartAsync(pinyon => Bind(pinyon, $"Pinyon:GroupPrefix={prefixes.Dequeue()}").Services
            .AddFusionCache()
            .WithPinyon()
            .WithSystemTextJsonSerializer()
            .WithDefaultEntryOptions(entry => entry.AllowBackgroundBackplaneOperations = false));
        IFusionCache[] caches = [.. Enumerable.Range(0, 3).Select(i => instances.Service<IFusionCache>(i))];
        var onlyInMemory = new FusionCacheEntryOptions(TimeSpan.FromHours(1)).SetSkipDistributedCache(true, true);
        foreach (IFusionCache cache in caches) await cache.SetAsync("key", 1, onlyInMemory, token: Token);

        await caches[0].RemoveAsync("key", token: Token);

        (await caches[1].GetOrDefaultAsync<int>("key", token: Token)).ShouldBe(0);
        (await caches[2].GetOrDefaultAsync<int>("key", token: Token)).ShouldBe(1);
    }

    private static void Run(Func<VirtualCluster, Task> test) => VirtualCluster.Run(nodes: 2, RecordLog, test);

    private static void RecordLog(PinyonBuilder pinyon) => pinyon.Services.AddFakeLogging();

    private static int CountWarnings(VirtualNode node) => node.Get<FakeLogCollector>().Lines.Count(line =>
        line.StartsWith("Warning: The applications Blog and Shop share the group hybrid", StringComparison.Ordinal));

    private static PinyonBuilder Bind(PinyonBuilder pinyon, params string[] settings) =>
        pinyon.Bind(new ConfigurationBuilder().AddCommandLine(settings).Build().GetSection("Pinyon"));

    private static Action<PinyonBuilder> Named(string name, string? prefix, params string[] settings) => pinyon =>
    {
        RecordLog(pinyon.AddHybridCache().AddDistributedCache().AddTypedGroup<int[]>("ids"));
        pinyon.Services.AddSingleton<IHostEnvironment>(new HostingEnvironment { ApplicationName = name });
        Bind(pinyon, prefix is null ? settings : [$"Pinyon:GroupPrefix={prefix}", .. settings]);
    };

    private static ValueTask<string> GetAsync(VirtualNode node, string value) =>
        node.Get<HybridCache>().GetOrCreateAsync("user:7", _ => ValueTask.FromResult(value), cancellationToken: Token);
}

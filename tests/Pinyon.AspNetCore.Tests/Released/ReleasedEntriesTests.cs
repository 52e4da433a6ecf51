using System.Text.Json;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Hosting.Internal;
using Pinyon.AspNetCore.Hybrid.Tiers;
using Pinyon.Messages;
using Pinyon.Operations;
using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Released;

/// <summary>Reads the entries in tests/released, which applications with a released version have stored.</summary>
/// <remarks>The entries contain a hash of the full name of <see cref="Tree"/>, so that name must not change.</remarks>
public sealed class ReleasedEntriesTests
{
    private const string SampleWithQueries = "entries-payload-2-queries.json";
    private const string SampleWithZstandard = "entries-payload-2-zstandard.json";
    private const int LoadedAgain = -1;

    private static readonly Tree Pine = new("pinyon", 12, ["nut", "松"]);

    private static readonly PinyonEntryOptions FailSafe = new() { IsFailSafeEnabled = true };

    public static TheoryData<string> Samples => ["entries-payload-2.json", SampleWithQueries, SampleWithZstandard];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [MemberData(nameof(Samples))]
    public void HybridCache_reads_every_kind_of_value(string file) => Run(file, async (node, _) =>
    {
        await ShouldHitAsync(node, "string", "松 nut");
        await ShouldHitAsync<byte[]>(node, "bytes", [0, 0xff, 7]);
        await ShouldHitAsync(node, "number", 42);
        await ShouldHitAsync(node, "object", Pine);
        await ShouldHitAsync<Tree[]>(node, "array", [Pine]);
        await ShouldHitAsync<Tree?>(node, "null", null);
        await ShouldHitAsync(node, "compressed", new string('x', 5000));
        await ShouldHitAsync(node, "loaded", Pine);
        await ShouldHitAsync(node, "schema", Pine, new PinyonEntryOptions { SchemaVersion = 3 });
    });

    [Theory]
    [MemberData(nameof(Samples))]
    public void An_entry_with_tracked_dependencies_is_a_hit_until_one_of_them_is_removed(string file) => Run(
        file,
        async (node, _) =>
        {
            await ShouldHitAsync(node, "tracked", Pine);

            await node.Get<PinyonHybridCache>().RemoveByTagAsync("inner", Token);

            (await node.Get<PinyonHybridCache>().TryGetAsync<Tree>("tracked", null, Token)).Found.ShouldBeFalse();
        },
        tracksDependencies: true);

    [Theory]
    [MemberData(nameof(Samples))]
    public void An_expired_entry_gives_its_reload_info_to_the_factory(string file) => Run(file, async (node, cluster) =>
    {
        await ShouldHitAsync(node, "reloadable", Pine, FailSafe);
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(11));
        (string? ETag, DateTimeOffset? LastModified) seen = default;

        Tree tree = await node.Get<PinyonHybridCache>().GetOrCreateAsync("reloadable", Reload, FailSafe, null, Token);

        tree.ShouldBeEquivalentTo(Pine);
        seen.ShouldBe(("v1", DateTimeOffset.UnixEpoch.AddDays(1)));

        ValueTask<Tree> Reload(PinyonEntryContext context, CancellationToken token)
        {
            seen = (context.ETag, context.LastModified);
            return new(context.NotModified<Tree>());
        }
    });

    [Theory]
    [MemberData(nameof(Samples))]
    public void A_value_that_fail_safe_has_stored_again_is_served(string file) =>
        Run(file, (node, _) => ShouldHitAsync(node, "stale", Pine, FailSafe));

    [Theory]
    [MemberData(nameof(Samples))]
    public void The_marker_of_a_local_only_object_is_used_and_not_replaced(string file) => Run(file, async (node, _) =>
    {
        ulong version = (await node.GetGroup("hybrid").GetAsync("marker", Token))!.Value.Version;
        var options = new PinyonEntryOptions { IsLocalOnly = true };

        await node.Get<PinyonHybridCache>().GetOrCreateAsync("marker", Load, options, null, Token);

        await ShouldHitAsync(node, "marker", Pine, options);
        (await node.GetGroup("hybrid").GetAsync("marker", Token))!.Value.Version.ShouldBe(version);

        static ValueTask<Tree> Load(CancellationToken token) => new(Pine);
    });

    [Theory]
    [MemberData(nameof(Samples))]
    public void A_typed_group_and_IDistributedCache_read_their_entries(string file) => Run(file, async (node, _) =>
    {
        (await node.Get<ITypedGroup<Tree>>().GetAsync("pine", Token)).ShouldBeEquivalentTo(Pine);
        (await node.Get<IDistributedCache>().GetStringAsync("pine", Token)).ShouldBe("nut");
        (await node.Get<IDistributedCache>().GetStringAsync("", Token)).ShouldBe("hashed key");
    });

    [Theory]
    [InlineData("1", 1)]
    [InlineData("2", LoadedAgain)]
    public void A_loaded_object_is_a_hit_only_with_its_origin_version_and_a_written_one_with_any(
        string originVersion, int loadedHeight) => Run(
        SampleWithZstandard,
        async (node, _) =>
        {
            var forest = node.Get<ITypedGroup<int, Tree>>();

            (await forest.GetAsync(1, Token)).ShouldBeEquivalentTo(Pine with { Height = loadedHeight });
            (await forest.GetAsync(2, Token)).ShouldBeEquivalentTo(Pine with { Height = 2 });
        },
        originVersion: originVersion);

    [Theory]
    [InlineData(SampleWithQueries)]
    [InlineData(SampleWithZstandard)]
    public void An_entry_with_queries_is_a_hit_until_its_staleness_bound_and_keeps_its_ETag(string file) => Run(
        file,
        async (node, cluster) =>
        {
            await ShouldHitAsync(node, "query", Pine);
            await ShouldHitAsync(node, "reloadable-query", Pine, FailSafe);
            CacheEntry stored = (await node.GetGroup("hybrid").GetAsync("reloadable-query", Token))!.Value;
            PayloadHeader.TryRead(stored.Bytes, out PayloadHeader header, out _).ShouldBeTrue();
            header.ReloadInfo!.ETag.ShouldBe("v1");
            header.ReloadInfo.Reads!.Stamps.ShouldHaveSingleItem();

            await cluster.AdvanceAsync(TimeSpan.FromSeconds(15));

            (await node.Get<PinyonHybridCache>().TryGetAsync<Tree>("query", null, Token)).Found.ShouldBeFalse();
        },
        tracksDependencies: true);

    private static async Task ShouldHitAsync<T>(
        VirtualNode node, string key, T expected, PinyonEntryOptions? options = null)
    {
        bool isLoaded = false;
        T value = await node.Get<PinyonHybridCache>().GetOrCreateAsync(key, Load, options, null, Token);
        isLoaded.ShouldBeFalse(key);
        value.ShouldBeEquivalentTo(expected, key);

        ValueTask<T> Load(CancellationToken token)
        {
            isLoaded = true;
            return new(expected);
        }
    }

    private static void Run(
        string file,
        Func<VirtualNode, VirtualCluster, Task> test,
        bool tracksDependencies = false,
        string originVersion = "1")
    {
        string json = File.ReadAllText(Path.Combine(AppContext.BaseDirectory, "released", file));
        VirtualCluster.Run(1, Configure, async cluster =>
        {
            VirtualNode node = cluster.Nodes[0];
            foreach (StoredEntry entry in JsonSerializer.Deserialize<StoredEntry[]>(json)!)
            {
                await StoreAsync(node.GetGroup(entry.Group), entry);
            }

            await test(node, cluster);
        });

        void Configure(PinyonBuilder pinyon) => pinyon
            .AddHybridCache(options => options.TrackDependencies = tracksDependencies)
            .AddTypedGroup<Tree>("trees")
            .AddGroup(
                "forest",
                (int _, CancellationToken _) => Task.FromResult(Pine with { Height = LoadedAgain }),
                group => group.OriginVersion = originVersion)
            .AddDistributedCache()
            .Services.AddSingleton<IHostEnvironment>(new HostingEnvironment { ApplicationName = "Shop" });
    }

    // Only a migration or a replication carries an origin stamp.
    private static async Task StoreAsync(CacheGroup group, StoredEntry entry)
    {
        var key = new CacheKey(Convert.FromHexString(entry.Key));
        var value = new CacheValue(Convert.FromHexString(entry.Bytes), entry.Flags, entry.TimeToLive)
        {
            Tags = entry.Tags,
            ContentType = entry.ContentType,
        };
        if (entry.OriginStamp == 0)
        {
            await group.SetAsync(key, value, Token);
            return;
        }

        ulong version = group.Api.L2.NextVersion();
        var item = new PeerItem(key, value.Bytes, TimeToLive: (long)entry.TimeToLive!.Value.TotalMilliseconds)
        {
            Flags = entry.Flags,
            ContentType = entry.ContentType,
            State = new(version) { IsForOwner = true, Load = new() { OriginStamp = entry.OriginStamp } },
        };
        var header = new PeerHeader(group.Router.View.RingChecksum, version, false, ulong.MaxValue) { Sender = "old" };
        var request = new PeerRequest(PeerOperation.Replicate, entry.Group, header, [item]);
        await group.Router.LocalGroup.Executor.ExecuteAsync(request, default(Caller), Token);
    }

    /// <summary>An entry of a group, with its key and its value in hexadecimal.</summary>
    private sealed record StoredEntry(
        string Group,
        string Key,
        string Bytes,
        uint Flags,
        TimeSpan? TimeToLive,
        string[] Tags,
        string? ContentType,
        ulong OriginStamp);
}

public sealed record Tree(string Name, int Height, string[] Parts);

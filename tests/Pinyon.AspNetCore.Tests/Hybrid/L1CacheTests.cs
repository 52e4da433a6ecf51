using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Pinyon.Testing;
using Pinyon.TestKit;

namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>
/// Checks that the L1 cache is bounded and never stale, so that the read-your-writes guarantee holds for objects.
/// </summary>
[Collection(typeof(RunsAlone))]
public sealed class L1CacheTests
{
    private const string Key = Trio.Key;

    private static readonly HybridCacheEntryOptions Private = new()
    {
        Flags = HybridCacheEntryFlags.DisableDistributedCache,
        Expiration = TimeSpan.FromHours(1),
    };

    /// <summary>dotnet/extensions#5517, #7098, #7411, #7771.</summary>
    [Theory]
    [MemberData(nameof(Trio.Invalidations), MemberType = typeof(Trio))]
    public void A_removal_invalidates_the_L1_of_every_instance_before_it_returns(string how) => Trio.Run(async trio =>
    {
        foreach (PinyonHybridCache cache in trio.All)
        {
            await trio.WarmAsync("old");

            await Trio.InvalidateAsync(cache, how);

            await trio.ShouldAllHaveAsync(null);
        }
    });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Removal_by_prefix_invalidates_only_objects_with_that_prefix(bool isPrivate) => Trio.Run(async trio =>
    {
        HybridCacheEntryOptions? options = isPrivate ? Private : null;
        await trio.WarmAsync("old", options);
        CacheGroup group = trio.Nodes[2].GetGroup("hybrid");

        await group.RemoveByPrefixAsync("other");
        await trio.WarmAsync("old", options);
        trio.Loads.ShouldBe(isPrivate ? 3 : 1);
        await group.RemoveByPrefixAsync(Key[..2]);

        await trio.ShouldAllHaveAsync(null);
    });

    [Theory]
    [InlineData(0, false)]
    [InlineData(1, false)]
    [InlineData(100, false)]
    [InlineData(100, true)]
    [InlineData(368, false)]
    public void Removal_by_tag_invalidates_only_objects_with_that_tag(int tagCount, bool isPrivate) =>
        Trio.Run(async trio =>
    {
        string[] tags = [.. Enumerable.Range(0, tagCount).Select(i => $"product:{i}".PadRight(100, '.'))];
        foreach (PinyonHybridCache cache in trio.All)
        {
            await cache.SetAsync(Key, "old", isPrivate ? Private : null, tags);
        }

        await trio.WarmAsync("old");
        int hits = trio.Count(HybridCacheEventKind.LocalHit);

        await trio.A.RemoveByTagAsync("other");
        await trio.Nodes[1].GetGroup("hybrid").RemoveByPrefixAsync("other");

        await trio.ShouldAllHaveAsync("old");
        trio.Count(HybridCacheEventKind.LocalHit).ShouldBe(hits + 3);
        await trio.A.RemoveByTagAsync(tags.LastOrDefault("*"));
        await trio.ShouldAllHaveAsync(null);
    });

    [Fact]
    public void Removing_any_tag_invalidates_an_object_with_more_than_368_tags() => Trio.Run(async trio =>
    {
        await trio.A.SetAsync(Key, "old", tags: Enumerable.Range(0, 369).Select(i => $"product:{i}"));
        await trio.ShouldAllHaveAsync("old");

        await trio.A.RemoveByTagAsync("other");

        await trio.ShouldAllHaveAsync(null);
    });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Only_removed_objects_are_invalid_after_tag_watermarks_are_pruned(bool isPrivate) =>
        Trio.Run(async trio =>
        {
            HybridCacheEntryOptions? options = isPrivate ? Private : null;
            await trio.WarmAsync("old", options);
            await trio.Owner.SetAsync("unrelated", "old", options, ["bush"]);
            await trio.A.RemoveByTagAsync("tree");
            var group = trio.Nodes[0].Node.GetLocalGroup("hybrid");

            for (int i = 0; !group.Watermarks.IsHalfFull; i++)
            {
                group.Watermarks.RaiseTag(BitConverter.GetBytes(i), group.Watermarks.Highest + 1);
            }

            await trio.PassAsync(3);

            group.Watermarks.IsHalfFull.ShouldBeFalse();
            await trio.ShouldAllHaveAsync(null);
            (await trio.Owner.TryGetAsync<string>("unrelated")).Value.ShouldBe("old");
        });

    [Fact]
    public void A_write_waits_for_the_read_lease_of_an_unreachable_instance_to_expire() => Trio.Run(async trio =>
    {
        await trio.WarmAsync("old");
        trio.Cluster.Partition(trio.Nodes[1]);

        await trio.B.SetAsync(Key, "new");

        trio.Seconds.ShouldBeInRange(0.6, 1.2);
        (await trio.A.TryGetAsync<string>(Key)).Value.ShouldNotBe("old");
    });

    [Fact]
    public void An_owner_that_leaves_during_reads_causes_no_reload_and_no_stale_value() =>
        Trio.Run(async trio =>
    {
        await trio.WarmAsync("old");

        Task leaving = trio.Cluster.StopAsync(trio.Nodes[0]);
        for (; !leaving.IsCompleted; await trio.PassAsync(0.01))
        {
            (await trio.GetAsync(trio.A, "loaded again")).ShouldBe("old");
        }

        await trio.B.SetAsync(Key, "new");
        await trio.ShouldAllHaveAsync("new");
    });

    [Fact]
    public void Two_round_trips_lead_from_a_miss_to_a_local_hit() => Trio.Run(async trio =>
    {
        trio.Cluster.Delay(trio.Nodes[1], TimeSpan.FromMilliseconds(5));

        await trio.GetAsync(trio.A, "old");
        await trio.GetAsync(trio.A, "old");

        (trio.Seconds, trio.Count(HybridCacheEventKind.LocalHit)).ShouldBe((0.02, 1));
        await trio.B.SetAsync(Key, "new");
        await trio.ShouldAllHaveAsync("new");
    });

    [Fact]
    public void The_tags_of_one_call_share_their_three_round_trips() => Trio.Run(async trio =>
    {
        trio.Cluster.Delay(trio.Nodes[1], TimeSpan.FromMilliseconds(5));

        await trio.A.RemoveByTagAsync(["tree", "bush"]);

        trio.Seconds.ShouldBe(0.03);
    });

    [Fact]
    public void A_cancelled_read_releases_the_load_lease_of_its_miss() => Trio.Run(async trio =>
    {
        trio.Cluster.Delay(trio.Nodes[1], TimeSpan.FromMilliseconds(10));
        using var timeout = new CancellationTokenSource(TimeSpan.FromMilliseconds(15), trio.Cluster.Time);
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => trio.GetAsync(trio.A, "a", token: timeout.Token));

        (await trio.GetAsync(trio.B, "b")).ShouldBe("b");

        trio.Seconds.ShouldBeLessThan(0.1);
    });

    [Theory]
    [InlineData("remove")]
    [InlineData("tag")]
    public void An_object_needs_no_confirmation_for_minutes_and_is_still_invalidated(string how) =>
        Trio.Run(async trio =>
        {
            await trio.PassAsync(10); // The cluster views of new members still change.
            await trio.WarmAsync("old");
            int confirmations = trio.Count(HybridCacheEventKind.Hit);
            for (; trio.Seconds < 120; await trio.PassAsync(5)) await trio.ShouldAllHaveAsync("old");
            trio.Count(HybridCacheEventKind.Hit).ShouldBe(confirmations);

            await Trio.InvalidateAsync(trio.B, how);

            await trio.ShouldAllHaveAsync(null);
        });

    [Fact]
    public void A_tag_removal_invalidates_the_L1_of_a_client() => Trio.Run(async trio =>
    {
        VirtualNode guest = await trio.Cluster.AddClientAsync(add => add.AddHybridCache());
        await trio.Cluster.AddClientAsync(_ => { });
        for (int i = 0; i < 2; i++) await trio.GetAsync(guest.Get<PinyonHybridCache>(), "old");
        long calls = guest.Node.Statistics.PeerCalls;
        (await trio.GetAsync(guest.Get<PinyonHybridCache>(), "new")).ShouldBe("old");
        guest.Node.Statistics.PeerCalls.ShouldBe(calls);

        await trio.A.RemoveByTagAsync("tree");

        (await trio.GetAsync(guest.Get<PinyonHybridCache>(), "new")).ShouldBe("new");
    });

    [Fact]
    public void A_tag_removal_that_times_out_at_the_owner_is_relayed() => Trio.Run(
        async trio =>
        {
            await trio.WarmAsync("old");
            trio.Cluster.Partition(trio.Nodes[0], trio.Nodes[1]);

            await trio.A.RemoveByTagAsync("tree");

            (await trio.Owner.TryGetAsync<string>(Key)).Found.ShouldBeFalse();
        },
        more: pinyon => pinyon.Configure(node => node.RequestTimeout = TimeSpan.FromSeconds(1)));

    [Fact]
    public void A_tag_removal_is_relayed_to_a_client_that_the_caller_cannot_reach() => Trio.Run(async trio =>
    {
        var guest = await trio.Cluster.AddClientAsync(add => add.AddHybridCache());
        PinyonHybridCache cache = guest.Get<PinyonHybridCache>();
        await cache.RemoveByTagAsync("opens its links");
        await cache.SetAsync(Key, "private", new() { Flags = HybridCacheEntryFlags.DisableDistributedCache }, ["tree"]);
        await trio.PassAsync(0.1);
        trio.Cluster.Partition(guest, trio.Nodes[1]);

        await trio.A.RemoveByTagAsync("tree");

        (await cache.TryGetAsync<string>(Key)).Found.ShouldBeFalse();
    });

    [Fact]
    public void A_tag_removal_is_relayed_to_an_owner_that_only_the_caller_cannot_reach() => Trio.Run(async trio =>
    {
        await trio.WarmAsync("old");
        trio.Cluster.Partition(trio.Nodes[0], trio.Nodes[1]);
        await trio.PassAsync(3);
        await trio.Nodes[1].Node.PingAsync(trio.Nodes[0].Name);

        await trio.A.RemoveByTagAsync("tree");

        await trio.ShouldAllHaveAsync(null);
    });

    [Theory]
    [InlineData(0)]
    [InlineData(900)]
    public void A_tag_removal_applies_to_a_partitioned_owner_when_it_reconnects(int seconds) => Trio.Run(async trio =>
    {
        await trio.WarmAsync("old", new() { Expiration = TimeSpan.FromHours(1) });
        trio.Cluster.Partition(trio.Nodes[0]);

        await trio.A.RemoveByTagAsync("tree");

        await trio.PassAsync(seconds);
        await trio.Cluster.HealAsync();
        await trio.ShouldAllHaveAsync(null);
    });

    [Theory]
    [InlineData(40, 3)]
    [InlineData(2, 1000)]
    public void Tags_beyond_the_count_or_length_limit_still_remove_their_entry(int count, int length) =>
        Trio.Run(async trio =>
        {
            string[] tags = [.. Enumerable.Range(0, count).Select(i => $"{i}".PadLeft(length)), "\uD800"];
            await trio.A.SetAsync(Key, "old", tags: tags);
            await trio.WarmAsync("old");

            await trio.B.RemoveByTagAsync(tags[count - 1]);

            await trio.ShouldAllHaveAsync(null);
        });

    /// <summary>dotnet/extensions#5824.</summary>
    [Fact]
    public void An_object_fetched_late_into_L1_expires_with_its_L2_entry() => Trio.Run(async trio =>
    {
        var options = new HybridCacheEntryOptions
        {
            Expiration = TimeSpan.FromSeconds(5),
            LocalCacheExpiration = TimeSpan.FromSeconds(5),
        };
        await trio.GetAsync(trio.A, "old", options: options);
        await trio.PassAsync(4.9);
        await trio.WarmAsync("old", options);

        await trio.PassAsync(0.1);

        await trio.ShouldAllHaveAsync(null);
    });

    [Fact]
    public void An_object_outlives_its_change_tokens_until_its_local_expiration() => Trio.Run(async trio =>
    {
        const string Value = "value";
        await trio.A.SetAsync(Key, Value, new() { LocalCacheExpiration = TimeSpan.FromMinutes(1) });

        await trio.PassAsync(59);
        (await trio.GetAsync(trio.A, null)).ShouldBeSameAs(Value);
        await trio.PassAsync(1);
        (await trio.GetAsync(trio.A, null)).ShouldNotBeSameAs(Value);
    });

    [Theory]
    [MemberData(nameof(Trio.Invalidations), MemberType = typeof(Trio))]
    [Trait("Tier", "integration")]
    public void An_L1_only_entry_is_invalidated_by_local_calls_and_remote_tag_removals(string how) =>
        Trio.Run(async trio =>
        {
            await trio.GetAsync(trio.A, "old", options: Private);
            await trio.PassAsync(700);
            await trio.B.RemoveByTagAsync("other");
            (await trio.GetAsync(trio.A, "new", options: Private)).ShouldBe("old");

            await Trio.InvalidateAsync(how is "remove" or "expire" ? trio.A : trio.B, how);

            (await trio.GetAsync(trio.A, "new", options: Private)).ShouldBe("new");
            (await trio.B.TryGetAsync<string>(Key)).Found.ShouldBeFalse();
        });

    [Theory]
    [MemberData(nameof(Trio.Invalidations), MemberType = typeof(Trio))]
    public void An_L1_only_load_is_not_stored_if_its_key_is_invalidated_meanwhile(string how) => Trio.Run(async trio =>
    {
        Task<string> early = trio.GetAsync(trio.A, "old", 1, Private);

        await Trio.InvalidateAsync(trio.A, how);

        (await trio.GetAsync(trio.A, "new", options: Private)).ShouldBe("new");
        await early;
        (await trio.GetAsync(trio.A, null, options: Private)).ShouldBe("new");
    });

    [Fact]
    public void An_L1_only_write_is_not_overwritten_by_an_earlier_load() => Trio.Run(async trio =>
    {
        Task<string> early = trio.GetAsync(trio.A, "old", 0.2);
        await trio.PassAsync(0.1);

        await trio.A.SetAsync(Key, "new", Private);

        await early;
        (await trio.GetAsync(trio.A, null)).ShouldBe("new");
    });

    [Fact]
    public void An_L1_only_write_is_not_overwritten_by_an_earlier_read() => Trio.Run(async trio =>
    {
        await trio.Owner.SetAsync(Key, "old");
        trio.Cluster.Delay(trio.Nodes[1], TimeSpan.FromMilliseconds(10));
        Task<string> early = trio.GetAsync(trio.A, null);

        await trio.A.SetAsync(Key, "new", Private);

        await early;
        (await trio.GetAsync(trio.A, null)).ShouldBe("new");
    });

    [Fact]
    public void Each_keyed_node_registers_a_keyed_cache_with_its_own_options()
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(settings: null);
        IServiceCollection services = builder.Services;
        builder.AddPinyon("a").AddHybridCache(options => options.MaxKeyLength = 1);
        builder.AddPinyon("b").AddHybridCache(options => options.MaxPayloadBytes = 1);

        services.Where(service => service.ServiceType == typeof(HybridCache)).Select(service => service.ServiceKey)
            .ShouldBe(["a", "b"]);
        using ServiceProvider all = services.BuildServiceProvider();
        all.GetRequiredService<IOptionsMonitor<PinyonHybridCacheOptions>>().Get("b").MaxKeyLength
            .ShouldBe(int.MaxValue);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Default_flags_or_prefix_flags_can_disable_L1_reads(bool isOfPrefix) => Trio.Run(
        async trio =>
        {
            for (int i = 0; i < 5; i++) await trio.GetAsync(trio.A, "value");

            (trio.Loads, trio.Count(HybridCacheEventKind.LocalHit)).ShouldBe((1, 0));
        },
        options =>
        {
            var far = new PinyonEntryOptions { Flags = HybridCacheEntryFlags.DisableLocalCacheRead };
            if (isOfPrefix) options.EntryOptionsByPrefix[Key] = far;
            else options.DefaultEntryOptions = far;
        });

    [Theory]
    [InlineData(10, 1_000_000)]
    [InlineData(1000, 105_000)]
    public void A_full_L1_evicts_objects_but_keeps_a_frequently_read_one(int entries, long bytes) => Trio.Run(
        async trio =>
        {
            const string Value = "value";
            await trio.A.SetAsync(Key, Value);

            for (int i = 1; i < 100; i++)
            {
                (await trio.GetAsync(trio.A, null)).ShouldBeSameAs(Value);
                await trio.A.SetAsync($"{i}", Value);
            }

            trio.Count(HybridCacheEventKind.Evicted).ShouldBe(90);
        },
        options =>
        {
            (options.MaxLocalEntries, options.MaxLocalBytes) = (entries, bytes);
            options.DefaultEntryOptions = new() { LocalSize = 10_000 };
        });

    [Fact]
    public void A_hit_with_a_state_argument_or_an_interpolated_key_allocates_nothing() => Trio.Run(
        async trio =>
        {
            PinyonHybridCache cache = trio.A;
            for (int i = 0; i < 3; i++) await cache.GetOrCreateAsync(Key, _ => ValueTask.FromResult("value"));

            Enumerable.Range(0, 3).Min(_ => BytesOfHits(cache, "ne")).ShouldBe(0);
        },
        options => options.OnEvent = null);

    [Fact]
    public void A_keyed_cache_has_its_own_entries_and_tags() => Trio.Run(
        async trio =>
        {
            PinyonHybridCache[] keyed =
                [.. trio.Nodes.Select(node => node.Services.GetRequiredKeyedService<PinyonHybridCache>(7))];
            await trio.GetAsync(keyed[0], "keyed");
            await trio.WarmAsync("plain");

            await trio.A.RemoveByTagAsync("*");

            (await trio.GetAsync(keyed[1], null)).ShouldBe("keyed");
        },
        more: pinyon => pinyon.AddKeyedHybridCache(7));

    private static long BytesOfHits(PinyonHybridCache cache, string end)
    {
        long before = Allocations.OnThisThread();
        ValueTask<string> plain = cache.GetOrCreateAsync(Key, 1, static (_, _) => ValueTask.FromResult(""));
        ValueTask<string> built = cache.GetOrCreateAsync($"pi{end}", 1, static (_, _) => ValueTask.FromResult(""));
        return plain.IsCompleted && built.IsCompleted ? Allocations.OnThisThread() - before : -1;
    }
}

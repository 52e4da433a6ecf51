using Microsoft.Extensions.Caching.Memory;
using Microsoft.Extensions.Primitives;
using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>Tests objects that stay in their process: local-only entries, and entries of other caches.</summary>
public sealed class LocalOnlyTests
{
    private const string Key = Trio.Key;

    private static readonly PinyonEntryOptions LocalOnly = new() { IsLocalOnly = true };

    [Theory]
    [MemberData(nameof(Trio.Invalidations), MemberType = typeof(Trio))]
    [InlineData("set")]
    public void Each_instance_keeps_its_own_object_until_any_instance_invalidates_it(string how) =>
        Trio.Run(async trio =>
        {
            Cycle[] before = await Task.WhenAll(trio.All.Select(cache => GetAsync(cache)));
            await trio.PassAsync(30);
            (await Task.WhenAll(trio.All.Select(cache => GetAsync(cache)))).ShouldBe(before);
            trio.Loads.ShouldBe(3);

            await InvalidateAsync(trio.B, how);

            foreach (PinyonHybridCache cache in trio.All) before.ShouldNotContain(await GetAsync(cache));
        });

    [Theory]
    [MemberData(nameof(Trio.Invalidations), MemberType = typeof(Trio))]
    public void An_invalidation_during_a_freeze_is_not_missed(string how) => Trio.Run(async trio =>
    {
        VirtualNode client = await trio.Cluster.AddClientAsync();
        var cache = client.Get<PinyonHybridCache>();
        Cycle before = await GetAsync(cache);
        IChangeToken token = await cache.GetChangeTokenAsync(Key, ["tree"]);
        trio.Cluster.Freeze(client);

        await InvalidateAsync(trio.B, how);

        token.HasChanged.ShouldBeTrue();
        Task<Cycle> after = GetAsync(cache);
        await trio.Cluster.HealAsync();
        (await after).ShouldNotBeSameAs(before);
    });

    [Theory]
    [MemberData(nameof(Trio.Invalidations), MemberType = typeof(Trio))]
    public void An_object_that_is_invalidated_during_its_creation_is_not_served(string how) => Trio.Run(async trio =>
    {
        await trio.GetAsync(trio.B, "old", options: LocalOnly);
        Task<string> early = trio.GetAsync(trio.A, "old", seconds: 1, LocalOnly);
        await trio.PassAsync(0.1);

        await InvalidateAsync(trio.B, how);

        (await trio.GetAsync(trio.A, "new", options: LocalOnly)).ShouldBe("new");
        await early;
    });

    [Fact]
    public void An_immutable_value_that_JSON_would_damage_is_cached_locally() => Trio.Run(async trio =>
    {
        var date = new NodaTime.LocalDate(2026, 12, 31);
        foreach (PinyonHybridCache cache in trio.All.Concat(trio.All))
        {
            (await cache.GetOrCreateAsync(Key, _ => ValueTask.FromResult(date))).ShouldBe(date);
        }

        trio.Loads.ShouldBe(3);
        await trio.B.RemoveAsync(Key);
        (await trio.A.TryGetAsync<NodaTime.LocalDate>(Key)).Found.ShouldBeFalse();
    });

    [Theory]
    [InlineData(1_000, true)]
    [InlineData(3_000_000, false)]
    public void Data_that_JSON_omits_counts_towards_the_size_limit(int length, bool isCached) => Trio.Run(async trio =>
    {
        await trio.A.GetOrCreateAsync(Key, _ => ValueTask.FromResult(new Opaque(new string('x', length))));

        (await trio.A.TryGetAsync<Opaque>(Key)).Found.ShouldBe(isCached);
    });

    [Fact]
    public void Instances_may_give_their_objects_different_tags() => Trio.Run(async trio =>
    {
        await GetAsync(trio.A, "a");
        await GetAsync(trio.B, "b");
        Cycle cached = await GetAsync(trio.B, "b");
        await GetAsync(trio.A, "a");
        (await GetAsync(trio.B, "b")).ShouldBeSameAs(cached);

        await trio.A.RemoveByTagAsync("b");

        (await GetAsync(trio.B, "b")).ShouldNotBeSameAs(cached);
    });

    [Theory]
    [MemberData(nameof(Trio.Invalidations), MemberType = typeof(Trio))]
    [InlineData("set")]
    public void A_change_token_keeps_a_memory_cache_fresh(string how) => Trio.Run(async trio =>
    {
        using var memory = new MemoryCache(new MemoryCacheOptions());
        for (int round = 0; round < 2; round++)
        {
            IChangeToken token = await trio.A.GetChangeTokenAsync(Key, ["tree"]);
            memory.Set(Key, "old", token);
            int callbacks = 0;
            using IDisposable registration = token.RegisterChangeCallback(_ => callbacks++, null);
            await trio.B.RemoveByTagAsync("other");
            await trio.Cluster.AddAsync();
            await trio.PassAsync(15);
            memory.Get(Key).ShouldBe("old");

            await InvalidateAsync(trio.B, how);

            memory.Get(Key).ShouldBeNull();
            await trio.PassAsync(1.1);
            callbacks.ShouldBe(1);
        }
    });

    [Fact]
    public void A_subscription_with_OnChange_continues_after_a_token_that_had_changed() => Trio.Run(async trio =>
    {
        Queue<IChangeToken?> tokens = new([await trio.A.GetChangeTokenAsync(Key, ["tree"]), null]);
        await trio.B.RemoveAsync(Key);

        using IDisposable subscription = ChangeToken.OnChange(tokens.Dequeue, () => { });

        await trio.PassAsync(1.1);
        tokens.ShouldBeEmpty();
    });

    [Fact]
    public void A_watched_key_is_still_loaded_once() => Trio.Run(async trio =>
    {
        await trio.A.GetChangeTokenAsync(Key);

        await trio.WarmAsync("value");

        (await trio.B.GetChangeTokenAsync(Key)).HasChanged.ShouldBeFalse();
        trio.Loads.ShouldBe(1);
    });

    [Fact]
    public void Change_tokens_beyond_the_limit_have_changed_until_the_oldest_end() => Trio.Run(
        async trio =>
        {
            List<IChangeToken> tokens = [];
            for (int i = 0; i < 20; i++) tokens.Add(await trio.A.GetChangeTokenAsync($"{i}"));

            tokens.Count(token => !token.HasChanged).ShouldBe(16);
            tokens[^1].RegisterChangeCallback(_ => Assert.Fail("OnChange would recurse."), null).Dispose();
            await trio.PassAsync(1.1);
            (await trio.A.GetChangeTokenAsync("later")).HasChanged.ShouldBeFalse();
        },
        options => options.MaxLocalEntries = 16);

    private static async Task<Cycle> GetAsync(PinyonHybridCache cache, string tag = "tree") =>
        await cache.GetOrCreateAsync(Key, _ => ValueTask.FromResult(new Cycle()), LocalOnly, [tag]);

    private static ValueTask InvalidateAsync(PinyonHybridCache cache, string how) =>
        how is "set" ? cache.SetAsync(Key, new Cycle(), LocalOnly, ["tree"]) : Trio.InvalidateAsync(cache, how);

    private sealed class Opaque(string text)
    {
        private readonly string _text = text;

        public override string ToString() => _text;
    }

    private sealed class Cycle
    {
        public Cycle Next => this;
    }
}

using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Primitives;
using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>Tests that <see cref="PinyonHybridCache"/> can be injected, decorated and faked.</summary>
public sealed class PinyonHybridCacheTests
{
    [Fact]
    public void HybridCache_and_PinyonHybridCache_resolve_to_one_instance_per_key() => VirtualCluster.Run(
        1,
        pinyon => pinyon.AddHybridCache().AddKeyedHybridCache("pages"),
        cluster =>
        {
            IServiceProvider services = cluster.Nodes[0].Services;
            var plain = services.GetRequiredService<PinyonHybridCache>();
            var keyed = services.GetRequiredKeyedService<PinyonHybridCache>("pages");

            keyed.ShouldNotBeSameAs(plain);
            services.GetRequiredService<HybridCache>().ShouldBeSameAs(plain);
            services.GetRequiredKeyedService<HybridCache>("pages").ShouldBeSameAs(keyed);
            return Task.CompletedTask;
        });

    [Fact]
    public void A_PinyonHybridCache_decorator_also_applies_to_HybridCache() => RunDecorated(async (cluster, inner) =>
    {
        PinyonHybridCache decorated = cluster.Nodes[0].Get<PinyonHybridCache>();
        await cluster.Nodes[0].Get<HybridCache>().SetAsync("key", "value");

        (await inner.TryGetAsync<string>("tenant:key")).Value.ShouldBe("value");
        (await decorated.TryGetAsync<string>("key")).Value.ShouldBe("value");
        await decorated.ExpireAsync("key");
        (await inner.TryGetAsync<string>("tenant:key")).Found.ShouldBeFalse();
    });

    [Fact]
    public void A_factory_called_through_a_decorator_does_not_undo_a_removal() => RunDecorated(
        (cluster, inner) => cluster.InRealTimeAsync(async () =>
        {
            HybridCache decorated = cluster.Nodes[0].Get<HybridCache>();
            await decorated.GetOrCreateAsync("key", async (context, token) =>
            {
                context.Expiration = TimeSpan.FromHours(1);
                await decorated.RemoveAsync("key", token);
                return "old";
            });

            (await inner.TryGetAsync<string>("tenant:key")).Found.ShouldBeFalse();
        }));

    [Fact]
    public async Task A_fake_with_only_the_abstract_members_supports_every_overload()
    {
        CancellationToken token = TestContext.Current.CancellationToken;
        var fake = new AlwaysMissingCache();

        bool hasStaleValue = await fake.GetOrCreateAsync(
            "key", (context, _) => ValueTask.FromResult(context.HasStaleValue), cancellationToken: token);
        int state = await fake.GetOrCreateAsync(
            "key".AsSpan(),
            7,
            (int number, PinyonEntryContext _, CancellationToken _) => ValueTask.FromResult(number),
            cancellationToken: token);
        (bool found, _) = await fake.TryGetAsync<int>("key", cancellationToken: token);
        await fake.ExpireAsync("key", token);
        await fake.ClearAsync(cancellationToken: token);

        (hasStaleValue, state, found).ShouldBe((false, 7, false));
        fake.Calls.ShouldBe(["expire key", "clear"]);
    }

    private static void RunDecorated(Func<VirtualCluster, PinyonHybridCache, Task> test) => VirtualCluster.Run(
        1,
        pinyon => pinyon.AddHybridCache().AddKeyedHybridCache("inner").Services.AddSingleton<PinyonHybridCache>(
            services => new PrefixingCache(services.GetRequiredKeyedService<PinyonHybridCache>("inner"))),
        cluster => test(cluster, cluster.Nodes[0].Services.GetRequiredKeyedService<PinyonHybridCache>("inner")));

    /// <summary>A decorator that prefixes every key.</summary>
    private sealed class PrefixingCache(PinyonHybridCache inner) : PinyonHybridCache
    {
        public override ValueTask<IChangeToken> GetChangeTokenAsync(
            string key, IEnumerable<string>? tags = null, CancellationToken cancellationToken = default) =>
            throw new NotSupportedException();

        private const string Prefix = "tenant:";

        public override ValueTask<IReadOnlyDictionary<string, T>> GetOrCreateAsync<T>(
            IEnumerable<string> keys,
            PinyonBatchFactory<T> factory,
            HybridCacheEntryOptions? options = null,
            IEnumerable<string>? tags = null,
            CancellationToken cancellationToken = default) =>
            throw new NotSupportedException();

        public override ValueTask<T> GetOrCreateAsync<TState, T>(
            string key,
            TState state,
            Func<TState, PinyonEntryContext, CancellationToken, ValueTask<T>> factory,
            HybridCacheEntryOptions? options = null,
            IEnumerable<string>? tags = null,
            CancellationToken cancellationToken = default) =>
            inner.GetOrCreateAsync(Prefix + key, state, factory, options, tags, cancellationToken);

        public override ValueTask<T> GetOrCreateAsync<TState, T>(
            string key,
            TState state,
            Func<TState, CancellationToken, ValueTask<T>> factory,
            HybridCacheEntryOptions? options = null,
            IEnumerable<string>? tags = null,
            CancellationToken cancellationToken = default) =>
            inner.GetOrCreateAsync(Prefix + key, state, factory, options, tags, cancellationToken);

        public override ValueTask<(bool Found, T? Value)> TryGetAsync<T>(
            string key, HybridCacheEntryOptions? options = null, CancellationToken cancellationToken = default)
            where T : default =>
            inner.TryGetAsync<T>(Prefix + key, options, cancellationToken);

        public override ValueTask SetAsync<T>(
            string key,
            T value,
            HybridCacheEntryOptions? options = null,
            IEnumerable<string>? tags = null,
            CancellationToken cancellationToken = default) =>
            inner.SetAsync(Prefix + key, value, options, tags, cancellationToken);

        public override ValueTask RemoveAsync(string key, CancellationToken cancellationToken = default) =>
            inner.RemoveAsync(Prefix + key, cancellationToken);

        public override ValueTask RemoveByTagAsync(string tag, CancellationToken cancellationToken = default) =>
            inner.RemoveByTagAsync(tag, cancellationToken);

        public override ValueTask ExpireAsync(string key, CancellationToken cancellationToken = default) =>
            inner.ExpireAsync(Prefix + key, cancellationToken);

        public override ValueTask ClearAsync(
            bool allowFailSafe = true, CancellationToken cancellationToken = default) =>
            inner.ClearAsync(allowFailSafe, cancellationToken);
    }

    /// <summary>A fake that stores nothing and records the writes.</summary>
    private sealed class AlwaysMissingCache : PinyonHybridCache
    {
        public override ValueTask<IChangeToken> GetChangeTokenAsync(
            string key, IEnumerable<string>? tags = null, CancellationToken cancellationToken = default) =>
            throw new NotSupportedException();

        public List<string> Calls { get; } = [];

        public override ValueTask<IReadOnlyDictionary<string, T>> GetOrCreateAsync<T>(
            IEnumerable<string> keys,
            PinyonBatchFactory<T> factory,
            HybridCacheEntryOptions? options = null,
            IEnumerable<string>? tags = null,
            CancellationToken cancellationToken = default) =>
            factory([.. keys], keys.ToDictionary(key => key, _ => new PinyonEntryContext(new())), cancellationToken);

        public override ValueTask<T> GetOrCreateAsync<TState, T>(
            string key,
            TState state,
            Func<TState, PinyonEntryContext, CancellationToken, ValueTask<T>> factory,
            HybridCacheEntryOptions? options = null,
            IEnumerable<string>? tags = null,
            CancellationToken cancellationToken = default) =>
            factory(state, new PinyonEntryContext(new PinyonEntryOptions()), cancellationToken);

        public override ValueTask<T> GetOrCreateAsync<TState, T>(
            string key,
            TState state,
            Func<TState, CancellationToken, ValueTask<T>> factory,
            HybridCacheEntryOptions? options = null,
            IEnumerable<string>? tags = null,
            CancellationToken cancellationToken = default) =>
            factory(state, cancellationToken);

        public override ValueTask<(bool Found, T? Value)> TryGetAsync<T>(
            string key, HybridCacheEntryOptions? options = null, CancellationToken cancellationToken = default)
            where T : default =>
            default;

        public override ValueTask SetAsync<T>(
            string key,
            T value,
            HybridCacheEntryOptions? options = null,
            IEnumerable<string>? tags = null,
            CancellationToken cancellationToken = default) =>
            RecordAsync($"set {key}");

        public override ValueTask RemoveAsync(string key, CancellationToken cancellationToken = default) =>
            RecordAsync($"remove {key}");

        public override ValueTask RemoveByTagAsync(string tag, CancellationToken cancellationToken = default) =>
            RecordAsync($"remove tag {tag}");

        public override ValueTask ExpireAsync(string key, CancellationToken cancellationToken = default) =>
            RecordAsync($"expire {key}");

        public override ValueTask ClearAsync(
            bool allowFailSafe = true, CancellationToken cancellationToken = default) =>
            RecordAsync("clear");

        private ValueTask RecordAsync(string call)
        {
            Calls.Add(call);
            return ValueTask.CompletedTask;
        }
    }
}

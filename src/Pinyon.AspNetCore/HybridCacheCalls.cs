using Microsoft.Extensions.Caching.Hybrid;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.AspNetCore.Hybrid.Calls;

namespace Pinyon.AspNetCore;

/// <summary>What Pinyon's <see cref="HybridCache"/> can do beyond the abstraction.</summary>
/// <remarks>With another implementation these throw a <see cref="NotSupportedException"/>.</remarks>
public static class HybridCacheCalls
{
    extension(HybridCache cache)
    {
        /// <summary>Gets a value, or has a factory make it that decides how it is cached.</summary>
        public ValueTask<T> GetOrCreateAsync<T>(
            ReadOnlySpan<char> key,
            Func<PinyonEntryContext, CancellationToken, ValueTask<T>> factory,
            HybridCacheEntryOptions? options = null,
            IEnumerable<string>? tags = null,
            CancellationToken cancellationToken = default) =>
            Ours(cache).GetWithContextAsync(
                key, factory, static (own, context, token) => own(context, token), options, tags, cancellationToken);

        /// <summary>Same, with a state for the factory, so that a hit allocates nothing.</summary>
        public ValueTask<T> GetOrCreateAsync<TState, T>(
            ReadOnlySpan<char> key,
            TState state,
            Func<TState, PinyonEntryContext, CancellationToken, ValueTask<T>> factory,
            HybridCacheEntryOptions? options = null,
            IEnumerable<string>? tags = null,
            CancellationToken cancellationToken = default) =>
            Ours(cache).GetWithContextAsync(key, state, factory, options, tags, cancellationToken);

        /// <summary>Gets a value if one is cached, null included; loads nothing and waits for no load.</summary>
        public ValueTask<(bool Found, T? Value)> TryGetAsync<T>(
            string key, HybridCacheEntryOptions? options = null, CancellationToken cancellationToken = default) =>
            Ours(cache).TryGetAsync<T>(key, options, cancellationToken);

        /// <summary>Makes the next read on any instance load the key anew; fail-safe keeps its value.</summary>
        /// <exception cref="CacheException">The entry may still be there.</exception>
        public ValueTask ExpireAsync(string key, CancellationToken cancellationToken = default) =>
            Ours(cache).ExpireAsync(key, cancellationToken);

        /// <summary>Ends all entries on all instances, in a time that does not depend on their number.</summary>
        /// <param name="allowFailSafe">Whether they only expire, so that fail-safe keeps their values.</param>
        /// <param name="cancellationToken">Cancels the wait.</param>
        /// <exception cref="CacheException">Some members did not do it; the message names them.</exception>
        public ValueTask ClearAsync(bool allowFailSafe = true, CancellationToken cancellationToken = default) =>
            allowFailSafe
                ? Ours(cache).ExpireAllAsync(cancellationToken)
                : Ours(cache).RemoveByTagAsync(HybridWrites.EveryTag, cancellationToken);
    }

    private static PinyonHybridCache Ours(HybridCache cache)
    {
        ArgumentNullException.ThrowIfNull(cache);
        return cache as PinyonHybridCache ?? throw new NotSupportedException(
            $"This needs the cache of AddPinyon().AddHybridCache(), and was called on a {cache.GetType().Name}.");
    }
}

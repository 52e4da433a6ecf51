using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Primitives;

namespace Pinyon;

/// <summary>
/// A <see cref="HybridCache"/> with Pinyon's additional operations: batches, lookups without a factory, expiration,
/// clearing, and factories that receive a <see cref="PinyonEntryContext"/>.
/// </summary>
/// <remarks>
/// <c>AddHybridCache</c> and <c>AddKeyedHybridCache</c> register this type, and <see cref="HybridCache"/> resolves to
/// the same instance. Derive from this class to write a decorator or a test double. Only the abstract members need an
/// implementation, because all other overloads call them.
/// </remarks>
/// <example>
/// <code>
/// builder.AddPinyon().AddHybridCache();
/// app.MapGet("/prices/{id}", async (string id, PinyonHybridCache cache) =>
/// {
///     (bool found, decimal price) = await cache.TryGetAsync&lt;decimal&gt;($"price:{id}");
///     return found ? Results.Ok(price) : Results.NotFound();
/// });
/// </code>
/// </example>
public abstract class PinyonHybridCache : HybridCache
{
    /// <summary>
    /// Returns the cached value of a key. On a miss, runs <paramref name="factory"/> once in the cluster and caches its
    /// result. The factory can change the entry's options through its <see cref="PinyonEntryContext"/>.
    /// </summary>
    /// <param name="key">The key of the entry.</param>
    /// <param name="state">An argument for the factory, which avoids allocating a closure on every hit.</param>
    /// <param name="factory">Creates the value on a miss.</param>
    /// <param name="options">The options of the entry. A <see cref="PinyonEntryOptions"/> is also accepted.</param>
    /// <param name="tags">The tags to store with a new entry.</param>
    /// <param name="cancellationToken">Cancels this caller's wait.</param>
    public abstract ValueTask<T> GetOrCreateAsync<TState, T>(
        string key,
        TState state,
        Func<TState, PinyonEntryContext, CancellationToken, ValueTask<T>> factory,
        HybridCacheEntryOptions? options = null,
        IEnumerable<string>? tags = null,
        CancellationToken cancellationToken = default);

    /// <summary>
    /// Returns the cached value of a key that is given as a span, or runs <paramref name="factory"/> on a miss.
    /// Pinyon's implementation allocates no string for an L1 hit.
    /// </summary>
    public virtual ValueTask<T> GetOrCreateAsync<TState, T>(
        ReadOnlySpan<char> key,
        TState state,
        Func<TState, PinyonEntryContext, CancellationToken, ValueTask<T>> factory,
        HybridCacheEntryOptions? options = null,
        IEnumerable<string>? tags = null,
        CancellationToken cancellationToken = default) =>
        GetOrCreateAsync(key.ToString(), state, factory, options, tags, cancellationToken);

    /// <summary>
    /// Returns the cached value of a key. On a miss, runs <paramref name="factory"/> once in the cluster and caches its
    /// result. The factory can change the entry's options through its <see cref="PinyonEntryContext"/>.
    /// </summary>
    /// <example>
    /// <code>
    /// Token token = await cache.GetOrCreateAsync("token", async (context, cancellationToken) =>
    /// {
    ///     Token issued = await issuer.IssueAsync(cancellationToken);
    ///     context.Expiration = issued.Lifetime;
    ///     return issued;
    /// });
    /// </code>
    /// </example>
    public ValueTask<T> GetOrCreateAsync<T>(
        string key,
        Func<PinyonEntryContext, CancellationToken, ValueTask<T>> factory,
        HybridCacheEntryOptions? options = null,
        IEnumerable<string>? tags = null,
        CancellationToken cancellationToken = default) =>
        GetOrCreateAsync(
            key, factory, static (create, context, token) => create(context, token), options, tags, cancellationToken);

    /// <summary>
    /// Returns the cached values of several keys, and loads all missing keys with one call of
    /// <paramref name="factory"/>.
    /// </summary>
    /// <param name="keys">The keys of the entries. Duplicates are ignored.</param>
    /// <param name="factory">
    /// Returns the values of the missing keys that it is given. A key that it omits is not cached.
    /// </param>
    /// <param name="options">The options of each entry. A <see cref="PinyonEntryOptions"/> is also accepted.</param>
    /// <param name="tags">The tags to store with each new entry.</param>
    /// <param name="cancellationToken">Cancels this caller's wait.</param>
    /// <returns>The values by key, without the keys that the factory omitted.</returns>
    /// <remarks>
    /// A key that another caller in the cluster is already loading is awaited instead of being passed to the factory.
    /// If that load stores no value, the factory may be called again for such keys.
    /// </remarks>
    /// <exception cref="ArgumentException">A key is null, or a tag is blank or <c>*</c>.</exception>
    public ValueTask<IReadOnlyDictionary<string, T>> GetOrCreateAsync<T>(
        IEnumerable<string> keys,
        Func<IReadOnlyList<string>, CancellationToken, ValueTask<IReadOnlyDictionary<string, T>>> factory,
        HybridCacheEntryOptions? options = null,
        IEnumerable<string>? tags = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(factory);
        return GetOrCreateAsync<T>(
            keys, (missing, _, token) => factory(missing, token), options, tags, cancellationToken);
    }

    /// <summary>
    /// Returns the cached values of several keys, and loads all missing keys with one call of
    /// <paramref name="factory"/>, which receives a <see cref="PinyonEntryContext"/> for each of them.
    /// </summary>
    /// <returns>The values by key, without the keys that the factory omitted.</returns>
    /// <exception cref="ArgumentException">A key is null, or a tag is blank or <c>*</c>.</exception>
    public abstract ValueTask<IReadOnlyDictionary<string, T>> GetOrCreateAsync<T>(
        IEnumerable<string> keys,
        PinyonBatchFactory<T> factory,
        HybridCacheEntryOptions? options = null,
        IEnumerable<string>? tags = null,
        CancellationToken cancellationToken = default);

    // Override the next two overloads so that the factory's value is stored as part of the load, where a concurrent
    // removal of the key rejects it. The base implementations run the factory and then call SetAsync, which would undo
    // a removal that happened while the factory ran.

    /// <inheritdoc/>
    public override ValueTask<T> GetOrCreateAsync<TState, T>(
        string key,
        TState state,
        Func<TState, HybridCacheEntryContext, CancellationToken, ValueTask<T>> factory,
        HybridCacheEntryOptions? options = null,
        IEnumerable<string>? tags = null,
        CancellationToken cancellationToken = default) =>
        GetOrCreateAsync(key, (state, factory), RunStandardFactoryAsync, options, tags, cancellationToken);

    /// <inheritdoc/>
    public override ValueTask<T> GetOrCreateAsync<TState, T>(
        ReadOnlySpan<char> key,
        TState state,
        Func<TState, HybridCacheEntryContext, CancellationToken, ValueTask<T>> factory,
        HybridCacheEntryOptions? options = null,
        IEnumerable<string>? tags = null,
        CancellationToken cancellationToken = default) =>
        GetOrCreateAsync(key, (state, factory), RunStandardFactoryAsync, options, tags, cancellationToken);

    /// <summary>Returns the cached value of a key without running a factory or waiting for a running load.</summary>
    /// <returns>Whether a value is cached, and the value. A cached null counts as found.</returns>
    public abstract ValueTask<(bool Found, T? Value)> TryGetAsync<T>(
        string key, HybridCacheEntryOptions? options = null, CancellationToken cancellationToken = default);

    /// <summary>
    /// Expires an entry on all instances, so that the next read runs the factory. Unlike a removal, this retains the
    /// value for fail-safe.
    /// </summary>
    /// <exception cref="CacheException">The request failed, and the entry may still be valid.</exception>
    public abstract ValueTask ExpireAsync(string key, CancellationToken cancellationToken = default);

    /// <summary>Invalidates all entries on all instances, in a time that does not depend on their number.</summary>
    /// <param name="allowFailSafe">
    /// True to expire the entries and retain their values for fail-safe. False to remove the entries.
    /// </param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="CacheException">Some members did not acknowledge. The message names those members.</exception>
    public abstract ValueTask ClearAsync(bool allowFailSafe = true, CancellationToken cancellationToken = default);

    /// <summary>
    /// Returns a token that changes when any instance writes or removes <paramref name="key"/>, removes one of
    /// <paramref name="tags"/>, or clears the cache. Get the token before you read the data that depends on it.
    /// </summary>
    /// <remarks>
    /// <see cref="IChangeToken.HasChanged"/> is true before the write or removal returns, and callbacks run about a
    /// second later. The token also changes when the key's entry expires, which takes an hour if the key had no entry,
    /// and whenever this instance cannot rule out a change.
    /// </remarks>
    /// <exception cref="ArgumentException">The key is invalid, or a tag is blank or <c>*</c>.</exception>
    /// <example>
    /// <code>
    /// Menu? menu = await memoryCache.GetOrCreateAsync("menu", async entry =>
    /// {
    ///     entry.AddExpirationToken(await cache.GetChangeTokenAsync("menu", ["products"]));
    ///     return await LoadMenuAsync();
    /// });
    /// </code>
    /// </example>
    public abstract ValueTask<IChangeToken> GetChangeTokenAsync(
        string key, IEnumerable<string>? tags = null, CancellationToken cancellationToken = default);

    /// <summary>Works like <see cref="GetChangeTokenAsync"/>, but blocks until the key's owner has answered.</summary>
    public IChangeToken GetChangeToken(string key, IEnumerable<string>? tags = null) =>
        BlockingCall.Run(token => GetChangeTokenAsync(key, tags, token).AsTask(), BlockingCall.NoTimeout);

    /// <summary>
    /// Runs a factory that expects a <see cref="HybridCacheEntryContext"/>, and copies the options that the factory
    /// chose into <paramref name="context"/>.
    /// </summary>
    private static async ValueTask<T> RunStandardFactoryAsync<TState, T>(
        (TState State, Func<TState, HybridCacheEntryContext, CancellationToken, ValueTask<T>> Factory) call,
        PinyonEntryContext context,
        CancellationToken cancellationToken)
    {
        var standard = new HybridCacheEntryContext(new HybridCacheEntryOptions
        {
            Expiration = context.Expiration,
            LocalCacheExpiration = context.LocalCacheExpiration,
            Flags = context.Flags,
            LocalSize = context.LocalSize,
        });
        T value = await call.Factory(call.State, standard, cancellationToken);
        if (standard.Expiration != context.Expiration) context.Expiration = standard.Expiration;
        context.LocalCacheExpiration = standard.LocalCacheExpiration;
        context.Flags = standard.Flags;
        context.LocalSize = standard.LocalSize;
        return value;
    }
}

using Microsoft.Extensions.Caching.Hybrid;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.AspNetCore.Hybrid.Calls;

namespace Pinyon.Caching11;

/// <summary>Overrides what version 11 has added. The base versions load and then set, which could undo a removal.
/// </summary>
internal sealed class HybridCache11(Group group, PinyonHybridCacheOptions limits, IServiceProvider services)
    : PinyonHybridCache(group, limits, services)
{
    public override ValueTask<T> GetOrCreateAsync<TState, T>(
        string key,
        TState state,
        Func<TState, HybridCacheEntryContext, CancellationToken, ValueTask<T>> factory,
        HybridCacheEntryOptions? options = null,
        IEnumerable<string>? tags = null,
        CancellationToken cancellationToken = default) =>
        GetOrCreateAsync(key.AsSpan(), state, factory, options, tags, cancellationToken);

    public override ValueTask<T> GetOrCreateAsync<TState, T>(
        ReadOnlySpan<char> key,
        TState state,
        Func<TState, HybridCacheEntryContext, CancellationToken, ValueTask<T>> factory,
        HybridCacheEntryOptions? options = null,
        IEnumerable<string>? tags = null,
        CancellationToken cancellationToken = default) =>
        GetWithContextAsync(key, (state, factory), LoadAsync, options, tags, cancellationToken);

    private static async ValueTask<T> LoadAsync<TState, T>(
        (TState State, Func<TState, HybridCacheEntryContext, CancellationToken, ValueTask<T>> Factory) call,
        PinyonEntryContext ours,
        CancellationToken cancellationToken)
    {
        var standard = new HybridCacheEntryContext(new HybridCacheEntryOptions
        {
            Expiration = ours.Expiration,
            LocalCacheExpiration = ours.LocalCacheExpiration,
            Flags = ours.Flags,
            LocalSize = ours.LocalSize,
        });
        T value = await call.Factory(call.State, standard, cancellationToken);
        (ours.Expiration, ours.LocalCacheExpiration) = (standard.Expiration, standard.LocalCacheExpiration);
        (ours.Flags, ours.LocalSize) = (standard.Flags, standard.LocalSize);
        return value;
    }
}

using Microsoft.Extensions.Caching.Hybrid;
using Pinyon.Analysis;
using Pinyon.AspNetCore.Hybrid.Tiers;
using Pinyon.AspNetCore.Serialization;

namespace Pinyon.AspNetCore.Hybrid.Calls;

/// <summary>Compares the value of a <c>HybridCache</c> hit with the result of the caller's factory.</summary>
/// <remarks>
/// A factory often uses a service of its caller's scope, such as a database context. It therefore runs inside the call,
/// and is awaited even after a timeout has cancelled it. Only a call with fail-safe stops waiting at its soft timeout,
/// because the factory of such a call can outlive the call after a miss too. A factory is not audited in its caller's
/// transaction, which a hidden failure could abort.
/// </remarks>
internal sealed class FactoryAuditor(
    StalenessAuditor auditor, ValueCodecProvider codecs, HybridCacheComponents components)
{
    /// <inheritdoc cref="StalenessAuditor.Selects"/>
    public bool Selects(long weight = 1) => auditor.Selects(weight);

    /// <summary>Audits an entry, without changing the cache. Never throws.</summary>
    public async Task AuditAsync<T>(
        HybridCall call,
        HybridEntry<T> entry,
        Func<PinyonEntryContext, CancellationToken, ValueTask<T>> factory,
        CancellationToken cancellationToken)
    {
        if (entry.Private is not null || entry.IsLocalOnly || entry.Size > StalenessAuditor.MaxValueBytes) return;
        if (call.Options.HasFlag(HybridCacheEntryFlags.DisableUnderlyingData) || !entry.TryRead(out T cached)) return;

        long maxTime = EntryLifetime.ToMilliseconds(components.MaxFactoryTime, 0);
        long time = Math.Clamp(EntryLifetime.ToMilliseconds(call.Options.FactoryHardTimeout, maxTime), 0, maxTime);
        TimeSpan softTimeout = call.Options.FactorySoftTimeout is { } soft && soft < components.MaxFactoryTime
            ? soft
            : Timeout.InfiniteTimeSpan;
        TimeSpan maxWait = call.Options.IsFailSafeEnabled is true ? softTimeout : Timeout.InfiniteTimeSpan;
        var caller = new FactoryCaller(TimeProvider.System.GetTimestamp()) { MayLendTransaction = false };
        await RunAsync().CompletesWithinAsync(maxWait, components.Time, CancellationToken.None);
        await caller.LeaveAsync();

        // The soft timeout applies to all loads of the audit together.
        async Task RunAsync()
        {
            using var overdue = new CancellationTokenSource(softTimeout, components.Time);
            await auditor.RunAsync(
                call.Key, () => Task.FromResult((entry.Version, Serialize(cached))), () => LoadAsync(overdue.Token));
        }

        async Task<byte[]?> LoadAsync(CancellationToken overdue)
        {
            await IoThread.LeaveAsync(); // The factory may block.
            using var timeout = new CancellationTokenSource(TimeSpan.FromMilliseconds(time), components.Time);
            using var linked = CancellationTokenSource.CreateLinkedTokenSource(
                timeout.Token, overdue, caller.Revoked, cancellationToken);
            linked.Token.ThrowIfCancellationRequested();
            using var running = FactoryScope.Enter(components, call.KeyText, dependencies: null, caller);
            T value = await factory(new PinyonEntryContext(call.Options), linked.Token);
            caller.Revoked.ThrowIfCancellationRequested();
            return Serialize(value);
        }
    }

    /// <summary>Audits one key of a batch call that the L1 cache has served, and returns the call's values.</summary>
    public async ValueTask<IReadOnlyDictionary<string, T>> AuditBatchAsync<T>(
        IReadOnlyDictionary<string, T> values,
        HybridCall call,
        PinyonBatchFactory<T> factory,
        CancellationToken cancellationToken)
    {
        if (components.Tiers.L1.Find(call.KeyText) is HybridEntry<T> entry)
        {
            await AuditAsync(call, entry, LoadAsync, cancellationToken);
        }

        return values;

        async ValueTask<T> LoadAsync(PinyonEntryContext context, CancellationToken token)
        {
            Dictionary<string, PinyonEntryContext> contexts = new(StringComparer.Ordinal) { [call.KeyText] = context };
            return (await factory([call.KeyText], contexts, token)).GetValueOrDefault(call.KeyText)!;
        }
    }

    // A cached value has been deserialized, which can change it, so a fresh value is deserialized too.
    private byte[]? Serialize<T>(T value)
    {
        ValueCodec<T> codec = codecs.GetCodec<T>();
        return value is null ? null : codec.ToBytes(codec.Read(codec.ToBytes(value))).ToArray();
    }
}

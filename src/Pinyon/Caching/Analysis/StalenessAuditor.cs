namespace Pinyon.Analysis;

/// <summary>Compares a few cached values with their origin, to find invalidations that were forgotten.</summary>
/// <remarks>
/// A value is stale only if two fresh loads agree with each other but not with the value, and the entry is still the
/// same a little later. The second load rules out values that differ on every load. The delay rules out a writer that
/// has changed the origin and is about to invalidate the key. Values are only compared, never stored or logged.
/// </remarks>
/// <param name="ratio">The share of hits to audit.</param>
/// <param name="analyzer">Counts the results.</param>
/// <param name="getVersion">Asks the owner for the version of a key's entry. Returns 0 if that fails.</param>
/// <param name="tasks">Owns the last step of an audit.</param>
/// <param name="time">The node's clock.</param>
internal sealed class StalenessAuditor(
    double ratio,
    GroupAnalyzer analyzer,
    Func<CacheKey, CancellationToken, ValueTask<ulong>> getVersion,
    BackgroundTasks tasks,
    MonotonicTime time)
{
    /// <summary>The size of the largest value that is audited.</summary>
    public const int MaxValueBytes = 1 << 20;

    /// <summary>The least time between the starts of two audits of a group on one node.</summary>
    public const long IntervalMilliseconds = 500;

    /// <summary>The time that a writer has between changing the origin and invalidating the key.</summary>
    public const long GraceMilliseconds = 2000;

    // Not synchronized, because a lost increment does no harm.
    private ulong _offers;
    private long _allowedAt;
    private volatile bool _isRunning;

    /// <summary>Decides whether to audit a read, if it is a hit.</summary>
    /// <param name="weight">The number of reads for which this one stands.</param>
    public bool Selects(long weight = 1)
    {
        // Between two audits, this method writes nothing that threads share.
        long now = time.Now;
        long allowedAt = Volatile.Read(ref _allowedAt);
        if (now < allowedAt || _isRunning) return false;

        double draw = ++_offers * Sampler.GoldenRatio / (double)ulong.MaxValue;
        return draw <= ratio * weight
            && Interlocked.CompareExchange(ref _allowedAt, now + IntervalMilliseconds, allowedAt) == allowedAt;
    }

    /// <summary>Audits a key. Never throws: an audit in which anything fails has no result.</summary>
    /// <param name="key">The key, whose bytes must not change.</param>
    /// <param name="read">Returns the version and value of the key's entry. Version 0 skips the audit.</param>
    /// <param name="load">Returns the origin's value, or null if the origin has none.</param>
    public async Task RunAsync(CacheKey key, Func<Task<(ulong, byte[]?)>> read, Func<Task<byte[]?>> load)
    {
        if (Interlocked.Exchange(ref _isRunning, true)) return;
        try
        {
            (ulong version, byte[]? cached) = await read();
            if (version == 0) return;

            byte[]? fresh = await load();
            if (AreEqual(fresh, cached)) analyzer.RecordAudit(key.Bytes.Span, isStale: false);
            else if (AreEqual(fresh, await load())) tasks.Run(() => ConfirmAsync(key, version));
        }
        catch (Exception)
        {
            // The exception is not logged, because a serializer's message can quote the value.
        }
        finally
        {
            _isRunning = false;
        }
    }

    private static bool AreEqual(byte[]? left, byte[]? right) =>
        left is null || right is null ? left == right : left.SequenceEqual(right);

    private async Task ConfirmAsync(CacheKey key, ulong version)
    {
        await time.DelayUntilAsync(time.Now + GraceMilliseconds, tasks.Stopping);
        if (await getVersion(key, tasks.Stopping) == version) analyzer.RecordAudit(key.Bytes.Span, isStale: true);
    }
}

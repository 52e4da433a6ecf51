using System.Net.Sockets;
using Pinyon.Values;

namespace Pinyon.Loading;

/// <summary>
/// Finds out, for operators, what is wrong with a group's origin on this node. Unlike <see cref="OriginHealth"/>, it
/// does not affect how reads are served. This class is thread-safe.
/// </summary>
internal sealed class OriginMonitor(OriginHealth health, MonotonicTime time)
{
    private const int MaxReasonLength = 250;

    /// <summary>How long no load must fail before a successful one shows that the origin has recovered.</summary>
    private static readonly TimeSpan RecoveryTime = TimeSpan.FromSeconds(10);

    private readonly OrderedLock _lock = new();
    private OriginState? _failure;
    private TimeSpan _failedAt;
    private TimeSpan? _leftWithoutValueAt;
    private volatile bool _hasSucceededSince;

    public void RecordSuccess() => _hasSucceededSince = true;

    /// <summary>Records a load that has failed or timed out.</summary>
    /// <param name="result">The load's result.</param>
    /// <param name="hasOldValue">Whether reads of the key still get a cached or stale value.</param>
    public void RecordFailure(LoadResult result, bool hasOldValue)
    {
        bool isNetworkError = result.Error?.GetBaseException() is SocketException;
        OriginFault fault = isNetworkError ? OriginFault.Unreachable : result.Fault;
        var failure = new OriginState(fault, result.Message[..Math.Min(result.Message.Length, MaxReasonLength)]);
        using (_lock.Enter())
        {
            _failure = failure;
            _failedAt = time.PreciseNow;
            _hasSucceededSince = false;
            if (!hasOldValue) _leftWithoutValueAt = _failedAt;
        }
    }

    /// <summary>Returns the origin's most important fault, or null if it has none.</summary>
    /// <param name="isOverloaded">Whether the limit on concurrent loads has recently rejected loads.</param>
    public OriginState? GetState(bool isOverloaded)
    {
        int keys = health.CountFailedKeys();
        OriginState? failure = keys > 0 ? FindFailure(keys) : null;
        if (failure is { Effect: not OriginEffect.None }) return failure;
        if (isOverloaded) return new OriginState(OriginFault.Overloaded, "") { Effect = OriginEffect.Failures };
        if (health.FindSlowLoad() is { } duration)
        {
            var seconds = TimeSpan.FromSeconds(Math.Round(duration.TotalSeconds));
            return new OriginState(OriginFault.Slow, Quantity.FormatDuration(seconds));
        }

        // Keys that count as failed without a failed load have loads that are overdue.
        return failure ?? (keys > 0 ? new OriginState(OriginFault.Hanging, "") { FailedKeys = keys } : null);
    }

    private OriginState? FindFailure(int keys)
    {
        using (_lock.Enter())
        {
            TimeSpan oldest = time.PreciseNow - OriginHealth.FailureLifetime;
            if (_failure is null || _failedAt < oldest) return null;

            bool hasRecovered = _hasSucceededSince && time.PreciseNow - _failedAt > RecoveryTime;
            OriginEffect effect = _leftWithoutValueAt >= oldest ? OriginEffect.Failures : OriginEffect.OldValues;
            return _failure with { FailedKeys = keys, Effect = hasRecovered ? OriginEffect.None : effect };
        }
    }
}

/// <summary>A fault of a group's origin, as one node sees it. Members exchange it in their reports.</summary>
/// <param name="Fault">The kind of fault.</param>
/// <param name="Reason">The latest error's message, or the duration of a slow load. It can be empty.</param>
internal sealed record OriginState(OriginFault Fault, string Reason)
{
    /// <summary>The number of keys whose last load, within the last minute, has failed or is overdue.</summary>
    public int FailedKeys { get; init; }

    public OriginEffect Effect { get; init; } = OriginEffect.Delays;
}

/// <summary>What an origin's fault does to reads, from the least to the most serious.</summary>
internal enum OriginEffect
{
    /// <summary>The origin has recovered.</summary>
    None,
    Delays,
    OldValues,
    Failures,
}

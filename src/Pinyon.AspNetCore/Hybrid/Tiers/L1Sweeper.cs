using System.Runtime.CompilerServices;
using Pinyon.AspNetCore.Hybrid.Calls;
using Pinyon.FrontEnds;

namespace Pinyon.AspNetCore.Hybrid.Tiers;

/// <summary>
/// Applies the passing of time to an L1 cache: tells whether an entry is still a hit, and regularly frees those that
/// have expired or were invalidated. Disposing the sweeper closes the cache.
/// </summary>
internal sealed class L1Sweeper : IDisposable
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(10);

    private readonly L1Cache _l1;
    private readonly L2Cache _l2;
    private readonly ITimer _timer;

    /// <summary>The clock by which entries expire, or null if <see cref="Clock"/> also approximates it.</summary>
    private readonly MonotonicTime? _entryTime;

    public L1Sweeper(L1Cache l1, L2Cache l2)
    {
        _l1 = l1;
        _l2 = l2;
        _entryTime = l2.EntryTime == l2.Time ? null : l2.EntryTime;
        Clock = new CoarseClock(l2.Time, l2.TimeProvider);
        l2.Watermarks.Forgetting += OnForgettingWatermarks;
        using AsyncFlowControl suppressedFlow = ExecutionContext.SuppressFlow();
        _timer = l2.TimeProvider.CreateTimer(OnTick, state: null, Interval, Interval);
    }

    public CoarseClock Clock { get; }

    /// <inheritdoc cref="L1Entry.IsHit" path="/summary"/>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool IsHit(L1Entry entry)
    {
        long now = Clock.UpperBound;
        return entry.IsHit(now, _entryTime?.Now ?? now);
    }

    public void Dispose()
    {
        _timer.Dispose();
        _l2.Watermarks.Forgetting -= OnForgettingWatermarks;
        _l1.Close();
    }

    private void OnTick(object? state)
    {
        Clock.Recalibrate();
        _l1.Sweep(_l2.EntryTime.Now);
    }

    private void OnForgettingWatermarks(object? sender, EventArgs e) => _l1.Sweep(_l2.EntryTime.Now);
}

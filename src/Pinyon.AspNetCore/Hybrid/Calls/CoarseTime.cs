using System.Diagnostics.CodeAnalysis;
using Pinyon.Versions;

namespace Pinyon.AspNetCore.Hybrid.Calls;

/// <summary>An upper bound of the node's time that is cheap to read.</summary>
/// <remarks>
/// The exact clock would be half of the cost of a hit. The system's tick count lags it by a few milliseconds, so a
/// margin is added; what ends within the margin is judged by the exact clock. It goes on while the process is frozen.
/// </remarks>
/// <param name="exact">The node's time.</param>
/// <param name="source">Where that comes from. Virtual time has no tick count.</param>
[SuppressMessage("ApiDesign", "RS0030", Justification = "Only beside the system's own TimeProvider.")]
internal sealed class CoarseTime(MonotonicTime exact, TimeProvider source)
{
    private const long Margin = 100;

    private readonly bool _hasTicks = source == TimeProvider.System;
    private long _offset = OffsetOf(exact);

    /// <summary>The present, or a little later.</summary>
    public long Latest => _hasTicks ? Environment.TickCount64 + Volatile.Read(ref _offset) : exact.Now;

    /// <summary>Call it now and then: the two clocks may drift apart.</summary>
    public void Align() => Volatile.Write(ref _offset, OffsetOf(exact));

    // Ticks first: a pause between the two readings makes the bound higher.
    private static long OffsetOf(MonotonicTime exact) => -Environment.TickCount64 + exact.Now + Margin;
}

using System.Diagnostics.CodeAnalysis;

namespace Pinyon.AspNetCore.L1;

/// <summary>
/// A clock that is cheaper to read than the node's precise clock, and returns an upper bound on the current time.
/// </summary>
/// <remarks>
/// Reading the precise clock would account for half the cost of an L1 cache hit, so this class reads the system tick
/// count instead. The tick count lags by a few milliseconds, so a safety margin is added. An entry that expires within
/// the margin takes the slow path, which uses the precise clock. The tick count keeps advancing while the process is
/// frozen.
/// </remarks>
/// <param name="preciseClock">The node's precise clock.</param>
/// <param name="timeProvider">
/// The time provider behind the precise clock. The tick count is used only with the system's provider, because virtual
/// time has none.
/// </param>
[SuppressMessage("ApiDesign", "RS0030", Justification = "Only beside the system's own TimeProvider.")]
internal sealed class CoarseClock(MonotonicTime preciseClock, TimeProvider timeProvider)
{
    private const long MarginMilliseconds = 100;

    // On Windows, the tick count stops while the machine sleeps.
    private readonly bool _usesTickCount = timeProvider == TimeProvider.System && !OperatingSystem.IsWindows();
    private long _offset = ComputeOffset(preciseClock);

    /// <summary>
    /// The current time in milliseconds on the node's clock, or a slightly later time. It is never earlier than the
    /// precise time.
    /// </summary>
    public long UpperBound => _usesTickCount ? Environment.TickCount64 + Volatile.Read(ref _offset) : preciseClock.Now;

    /// <summary>
    /// Recomputes the offset between the system tick count and the precise clock. Call this periodically, because the
    /// two clocks can drift apart.
    /// </summary>
    public void Recalibrate() => Volatile.Write(ref _offset, ComputeOffset(preciseClock));

    // Returns the offset to add to the system tick count to get an upper bound on the precise time. The tick count must
    // be read first: a pause between the two reads then only increases the offset, which keeps it an upper bound.
    private static long ComputeOffset(MonotonicTime preciseClock) =>
        -Environment.TickCount64 + preciseClock.Now + MarginMilliseconds;
}

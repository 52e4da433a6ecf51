namespace Pinyon.Timing;

/// <summary>
/// A hybrid logical clock that generates entry versions. A reading is a 64-bit number that combines Unix time in
/// milliseconds with a counter.
/// </summary>
internal sealed class HybridClock
{
    // A reading has 48 bits of milliseconds and 16 bits of counter. A full counter carries into the milliseconds, so
    // the clock never waits and never repeats a value.
    //
    // The clock advances with elapsed time and with the clocks of other members. Elapsed time comes from a monotonic
    // source, so jumps of the wall clock have no effect. When another member's clock is ahead, this clock increases its
    // offset to match and continues to run from there. The classic hybrid clock instead pauses until the wall clock
    // catches up. That would not work here: write deadlines are compared with this clock, and a paused clock would
    // accept writes after their deadline.
    //
    // The offset is stored in ticks. If it were rounded to milliseconds, each member would add its own millisecond
    // boundary to those of the others, and the clock of n busy members would run n times too fast.
    //
    // Based on Kulkarni, Demirbas et al., "Logical Physical Clocks" (2014).

    private const int CounterBits = 16;

    /// <summary>
    /// The tolerated clock skew between members, in milliseconds (one minute). A remote clock that is further ahead is
    /// counted in <see cref="TimesAhead"/>.
    /// </summary>
    private const ulong MaxSkewMilliseconds = 60_000;

    /// <summary>
    /// How far other members can advance this clock beyond the local wall clock, in milliseconds (one day).
    /// </summary>
    private const ulong MaxLeadMilliseconds = 86_400_000;

    /// <summary>
    /// How far a remote reading may be ahead of the local wall clock and still be accepted, in milliseconds (one day
    /// and one minute). This limit exceeds <see cref="MaxLeadMilliseconds"/> so that two members whose wall clocks
    /// differ by less than a minute always accept each other's readings.
    /// </summary>
    private const ulong MaxAcceptedLeadMilliseconds = MaxLeadMilliseconds + MaxSkewMilliseconds;

    private readonly TimeProvider _time;
    private readonly long _start;
    private ulong _last;
    private ulong _offsetTicks;
    private long _timesAhead;

    public HybridClock(TimeProvider time)
    {
        _time = time;
        DateTimeOffset now = time.GetUtcNow();
        _start = time.GetTimestamp();
        _offsetTicks = (ulong)(now - DateTimeOffset.UnixEpoch).Ticks;
    }

    /// <summary>
    /// The number of times that another member's clock was more than a minute ahead of the local wall clock.
    /// </summary>
    public long TimesAhead => Interlocked.Read(ref _timesAhead);

    /// <summary>
    /// The current reading of the clock. Reading it does not generate a version or advance the clock.
    /// </summary>
    public ulong Now => Math.Max(Volatile.Read(ref _last), Physical);

    private ulong Physical =>
        ((ElapsedTicks + Volatile.Read(ref _offsetTicks)) / TimeSpan.TicksPerMillisecond) << CounterBits;

    private ulong ElapsedTicks => (ulong)_time.GetElapsedTime(_start).Ticks;

    private ulong WallMilliseconds => (ulong)_time.GetUtcNow().ToUnixTimeMilliseconds();

    /// <summary>Adds a duration to a clock reading, saturating at <see cref="ulong.MaxValue"/>.</summary>
    public static ulong Add(ulong clock, TimeSpan time)
    {
        ulong later = clock + ((ulong)time.TotalMilliseconds << CounterBits);
        return later < clock ? ulong.MaxValue : later;
    }

    /// <summary>Subtracts a duration from a clock reading, saturating at zero.</summary>
    public static ulong Subtract(ulong clock, TimeSpan time)
    {
        ulong span = (ulong)time.TotalMilliseconds << CounterBits;
        return clock < span ? 0 : clock - span;
    }

    /// <summary>
    /// Returns the time between two clock readings in whole milliseconds, or zero if <paramref name="later"/> is not
    /// after <paramref name="earlier"/>.
    /// </summary>
    public static TimeSpan Between(ulong earlier, ulong later) => earlier >= later
        ? TimeSpan.Zero
        : TimeSpan.FromMilliseconds((later >> CounterBits) - (earlier >> CounterBits));

    /// <summary>
    /// Generates a version that is greater than <paramref name="above"/> and than every version generated or observed
    /// before. Saturates at <see cref="ulong.MaxValue"/>.
    /// </summary>
    public ulong Next(ulong above = 0)
    {
        if (above > Now)
        {
            AdvanceOffsetTo(above);
        }

        while (true)
        {
            ulong last = Volatile.Read(ref _last);
            ulong highest = Math.Max(last, above);
            ulong next = highest == ulong.MaxValue ? highest : Math.Max(highest + 1, Physical);
            if (Interlocked.CompareExchange(ref _last, next, last) == last)
            {
                return next;
            }
        }
    }

    /// <summary>
    /// Returns whether another member's clock reading or version is plausible: not ahead of this clock, or at most one
    /// day and one minute ahead of the local wall clock. The extra minute allows for clock skew.
    /// </summary>
    public bool IsPlausible(ulong remote) =>
        remote <= Now || remote >> CounterBits <= WallMilliseconds + MaxAcceptedLeadMilliseconds;

    /// <summary>Advances this clock to a reading received from another member, if that reading is ahead.</summary>
    /// <remarks>
    /// <para>
    /// A reading that fails <see cref="IsPlausible"/> is counted in <see cref="TimesAhead"/> but otherwise ignored.
    /// Adopting it would spread one member's wrong date to all members for as long as any of them runs.
    /// </para>
    /// <para>
    /// An accepted reading advances the clock to at most one day ahead of the wall clock, one minute less than the
    /// acceptance limit. If both limits were equal, one member could adopt a reading at the limit that is then rejected
    /// by another member whose wall clock is slightly behind.
    /// </para>
    /// </remarks>
    public void Observe(ulong remote)
    {
        ulong now = Now;
        // Record an equal reading too, or this node could generate the same value as its next version.
        if (remote == now) Atomic.Raise(ref _last, remote);
        if (remote <= now) return;

        if (remote >> CounterBits > WallMilliseconds + MaxSkewMilliseconds)
        {
            Interlocked.Increment(ref _timesAhead);
        }

        if (!IsPlausible(remote)) return;
        ulong adopted = Math.Min(remote, (WallMilliseconds + MaxLeadMilliseconds) << CounterBits);
        if (adopted <= Now) return;
        Atomic.Raise(ref _last, adopted);
        AdvanceOffsetTo(adopted);
    }

    private void AdvanceOffsetTo(ulong remote) =>
        Atomic.Raise(ref _offsetTicks, ((remote >> CounterBits) * TimeSpan.TicksPerMillisecond) - ElapsedTicks);
}

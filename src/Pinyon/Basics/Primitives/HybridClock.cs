namespace Pinyon.Primitives;

/// <summary>
/// A hybrid logical clock that generates entry versions. A reading is a 64-bit number that combines Unix time in
/// milliseconds with a counter.
/// </summary>
internal sealed class HybridClock
{
    // A reading of this hybrid logical clock has 48 bits of milliseconds and 16 bits of counter. When the counter
    // overflows, it carries into the milliseconds, so the clock never waits and never repeats a value.
    //
    // The milliseconds are the monotonic time since startup plus an offset, so jumps of the wall clock have no effect.
    // When another member's clock is ahead, this clock increases its offset to match and keeps running from there. The
    // classic hybrid logical clock would instead stand still until the wall clock catches up. That would not work here:
    // the deadlines of writes are compared with this clock, so a clock that stands still would accept writes that are
    // too late.
    //
    // The offset is stored in ticks, not in whole milliseconds. With a rounded offset, every member would adopt each
    // other member's step to the next millisecond and then add its own, so the clocks of n busy members would run n
    // times too fast.
    //
    // Based on Kulkarni, Demirbas et al., "Logical Physical Clocks" (2014).

    private const int CounterBits = 16;

    /// <summary>
    /// The tolerated clock skew between members, in milliseconds (one minute). A remote clock that is further ahead is
    /// counted in <see cref="TimesAhead"/>.
    /// </summary>
    private const ulong MaxSkewMilliseconds = 60_000;

    /// <summary>
    /// How far this hybrid logical clock may run ahead of the local wall clock when it adopts the readings of other
    /// members, in milliseconds (one day).
    /// </summary>
    private const ulong MaxLeadMilliseconds = 86_400_000;

    /// <summary>
    /// How far another member's hybrid logical clock may be ahead of the local wall clock before its readings are
    /// rejected, in milliseconds (one day and one minute). A member's hybrid logical clock can legitimately be a day
    /// ahead of that member's wall clock (<see cref="MaxLeadMilliseconds"/>). The extra minute allows for the
    /// difference between the two members' wall clocks.
    /// </summary>
    private const ulong MaxAcceptedLeadMilliseconds = MaxLeadMilliseconds + MaxSkewMilliseconds;

    private readonly TimeProvider _time;
    private readonly MonotonicTime _monotonic;
    private ulong _last;
    private ulong _offsetTicks;
    private long _timesAhead;

    public HybridClock(TimeProvider time)
    {
        _time = time;
        DateTimeOffset now = time.GetUtcNow();
        _monotonic = new MonotonicTime(time);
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

    private ulong ElapsedTicks => (ulong)_monotonic.ElapsedTicks;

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
        if (above > Volatile.Read(ref _last) && above > Physical)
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

    /// <summary>
    /// Advances this hybrid logical clock to a reading received from another member, if that reading is ahead.
    /// </summary>
    /// <remarks>
    /// <para>
    /// A reading that fails <see cref="IsPlausible"/> is counted in <see cref="TimesAhead"/> but otherwise ignored.
    /// Adopting it would spread one member's wrong date to all members for as long as any of them runs.
    /// </para>
    /// <para>
    /// This clock never advances to more than one day ahead of the wall clock, although readings of up to a day and a
    /// minute ahead are plausible. Because of that extra minute, a member whose wall clock is slightly behind still
    /// accepts this clock's readings.
    /// </para>
    /// </remarks>
    public void Observe(ulong remote)
    {
        ulong now = Now;
        // If the other member's reading equals this clock's, record it as the last used version. Otherwise this node
        // could generate that same value as its next version, instead of a higher one.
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

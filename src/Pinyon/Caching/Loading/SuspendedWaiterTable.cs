using System.Collections.Concurrent;

namespace Pinyon.Loading;

/// <summary>
/// Remembers the waiters of loads between two requests of their callers. A caller thus keeps its place in the queue,
/// and gets its load's outcome even if the load ends in between without storing anything.
/// </summary>
internal sealed class SuspendedWaiterTable(TimeProvider time)
{
    /// <summary>How long after the end of its request a caller may ask again.</summary>
    private static readonly TimeSpan GracePeriod = TimeSpan.FromSeconds(1);

    private readonly ConcurrentDictionary<ulong, (FlightWaiter Waiter, ITimer Expiration)> _waiters = new();

    /// <summary>Remembers a waiter under its <see cref="FlightWaiter.IssuedTicket"/>.</summary>
    /// <param name="waiter">The waiter.</param>
    /// <param name="remaining">The remaining time of its request, in which the caller may wait for other keys.</param>
    /// <param name="onExpired">Is called unless the waiter is taken in time.</param>
    public void Add(FlightWaiter waiter, TimeSpan remaining, Action onExpired)
    {
        ulong ticket = waiter.IssuedTicket;
        TimeSpan never = Timeout.InfiniteTimeSpan;
        ITimer expiration = time.CreateTimer(_ => Expire(), state: null, never, never);
        _waiters[ticket] = (waiter, expiration);
        expiration.Change(remaining + GracePeriod, never);

        void Expire()
        {
            if (Take(ticket) is not null) onExpired();
        }
    }

    /// <summary>Removes and returns the waiter with a ticket, or returns null if there is none.</summary>
    public FlightWaiter? Take(ulong ticket)
    {
        if (ticket == 0 || !_waiters.TryRemove(ticket, out (FlightWaiter Waiter, ITimer Expiration) entry)) return null;
        entry.Expiration.Dispose();
        return entry.Waiter;
    }
}

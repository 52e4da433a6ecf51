using Pinyon.Versions;

namespace Pinyon.Cluster.Slots;

/// <summary>Lets news of a change arrive before this node serves a slot that it does not hold (R1).</summary>
/// <param name="time">This node's clock.</param>
/// <param name="requestTimeout">The wait takes a third of it at most.</param>
internal sealed class NewsWait(MonotonicTime time, TimeSpan requestTimeout)
{
    // A final request for another member's slot has one of two causes:
    //
    //   this node's list is behind     Another member holds the slot. A read here would miss its entry, and an
    //                                  increment would start at zero and replace it.
    //   the lists differ for good      No member holds it, and the request would fail for ever.
    //
    // Only time tells them apart. Each table has its own wait, so the first cause ends it early.

    private const long LongestWait = 1000;

    /// <summary>After this many milliseconds without such a request, the next one starts a new wait.</summary>
    private const long QuietTime = 10_000;

    private readonly long _wait = Math.Min(LongestWait, (long)requestTimeout.TotalMilliseconds / 3);
    private readonly Lock _lock = new();
    private long _first;
    private long _last = -QuietTime;

    /// <summary>Notes a final request for another member's slot.</summary>
    /// <returns>Whether it is too early to serve it.</returns>
    public bool Defers()
    {
        lock (_lock)
        {
            long now = time.Now;
            if (now - _last > QuietTime) _first = now;
            _last = now;
            return now - _first < _wait;
        }
    }
}

using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;

namespace Pinyon.Views;

/// <summary>
/// Pings a member to find out whether it is reachable: on demand, and repeatedly while its <see cref="MemberLink"/> is
/// down.
/// </summary>
/// <param name="link">The link to the member.</param>
/// <param name="time">The time provider for the delays between pings.</param>
internal sealed class LinkProber(MemberLink link, TimeProvider time)
{
    // Requests to a member that is down fail immediately, so only these pings detect its return. The interval grows
    // exponentially: a brief outage is detected quickly, and a member that never returns costs one ping per second.

    /// <summary>How long to wait for the reply to a ping before the member is marked as down.</summary>
    public static readonly TimeSpan PingTimeout = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan MinInterval = TimeSpan.FromMilliseconds(50);

    private static readonly TimeSpan MaxInterval = TimeSpan.FromSeconds(1);

    private readonly OrderedLock _lock = new();
    private Task<bool> _currentPing = Task.FromResult(false);
    private Task<bool>? _followUpPing;
    private int _generation;

    /// <summary>The latest ping, which may still be in flight.</summary>
    public Task LatestPing => Volatile.Read(ref _currentPing);

    /// <summary>
    /// Pings the member. Callers that arrive while a ping is in flight share a single follow-up ping.
    /// </summary>
    /// <returns>True if the member is reachable.</returns>
    [SuppressMessage("Usage", "MA0100", Justification = OrderedLock.TaskOutlivesLock)]
    public Task<bool> ProbeAsync()
    {
        using (_lock.Enter())
        {
            if (!_currentPing.IsCompleted) return _followUpPing ??= ProbeAgainAsync(_currentPing);
            return _currentPing = PingAsync();
        }
    }

    // Waits for the ping in flight and, if it succeeds, pings again. Its success is not enough, because that ping
    // started before the caller asked, and the member may have failed since answering it.
    private async Task<bool> ProbeAgainAsync(Task<bool> previousPing)
    {
        await IoThread.LeaveAsync(); // Leave the caller's lock, so that this task is stored before it is cleared.
        bool isReachable = await previousPing;
        Task<bool> ping;
        using (_lock.Enter())
        {
            _followUpPing = null;
            if (isReachable) _currentPing = PingAsync();
            ping = isReachable ? _currentPing : previousPing;
        }

        return await ping;
    }

    /// <summary>Pings the member with exponential backoff until it is reachable again.</summary>
    public async Task ProbeUntilRecoveredAsync()
    {
        // Clear the current activity, so that these background pings do not become part of the trace of the request
        // that triggered them.
        Activity.Current = null;
        int generation = Interlocked.Increment(ref _generation);
        for (TimeSpan interval = MinInterval;
            IsDown();
            interval = 2 * interval < MaxInterval ? 2 * interval : MaxInterval)
        {
            await Task.Delay(interval, time);
            if (!IsDown()) return;

            // On a busy node, a ping waits for a grace period. If it is lost, only another one can notice the return.
            Task probe = ProbeAsync();
            while (!await probe.CompletesWithinAsync(2 * PingTimeout, time, CancellationToken.None) && IsDown())
            {
                link.SendExtraPing();
            }
        }

        bool IsDown() => link.State is LinkState.Down && !link.IsClosed && generation == Volatile.Read(ref _generation);
    }

    private async Task<bool> PingAsync()
    {
        // Leave this prober's lock and the caller, which may hold locks too, or be a connection that is closing.
        await IoThread.LeaveAsync();
        return !link.IsClosed && await link.PingAsync(PingTimeout);
    }
}

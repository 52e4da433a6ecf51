using System.Diagnostics;

namespace Pinyon.Cluster;

/// <summary>
/// Pings a member to find out whether it is reachable: on demand, and repeatedly while its <see cref="MemberLink"/> is
/// down.
/// </summary>
/// <param name="link">The link to the member.</param>
/// <param name="time">The time provider for the delays between pings.</param>
internal sealed class LinkPing(MemberLink link, TimeProvider time)
{
    // Requests to a member that is down fail immediately, so only these pings detect its return. The interval grows
    // exponentially: a brief outage is detected quickly, and a member that never returns costs one ping per second.

    /// <summary>How long to wait for the reply to a ping before the member is marked as down.</summary>
    private static readonly TimeSpan AnswerTime = TimeSpan.FromSeconds(1);

    /// <summary>
    /// How long a returning member must stay reachable before the entries that fallback nodes stored for it are
    /// considered stale.
    /// </summary>
    public static readonly TimeSpan SettlingTime = TimeSpan.FromSeconds(3);

    private static readonly TimeSpan ShortestPause = TimeSpan.FromMilliseconds(50);

    private static readonly TimeSpan LongestPause = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private Task<bool> _last = Task.FromResult(false);
    private Task<bool>? _next;
    private int _rounds;

    /// <summary>
    /// Pings the member. Callers that arrive while a ping is in flight share a single follow-up ping.
    /// </summary>
    /// <returns>True if the member is reachable.</returns>
    public Task<bool> AskAsync()
    {
        lock (_lock)
        {
            if (!_last.IsCompleted) return _next ??= AskAgainAsync(_last);
            return _last = PingAsync();
        }
    }

    // Waits for the ping in flight and, if it succeeds, pings again. The member may have answered the first ping just
    // before the failure that the caller is investigating, so only a failure of that ping is conclusive.
    private async Task<bool> AskAgainAsync(Task<bool> last)
    {
        bool answers = await last;
        Task<bool> ping;
        lock (_lock)
        {
            _next = null;
            if (answers) _last = PingAsync();
            ping = answers ? _last : last;
        }

        return await ping;
    }

    /// <summary>
    /// Pings the member with exponential backoff until it is reachable again. Then waits until it has received all
    /// hints and <see cref="SettlingTime"/> has passed, and reports it as recovered.
    /// </summary>
    public async Task RepeatAsync()
    {
        // These background pings must not become part of the trace of the request that triggered them.
        Activity.Current = null;
        int round = Interlocked.Increment(ref _rounds);
        for (TimeSpan pause = ShortestPause; IsDown(); pause = 2 * pause < LongestPause ? 2 * pause : LongestPause)
        {
            await Task.Delay(pause, time);
            if (IsDown()) await AskAsync();
        }

        while (IsIn(LinkState.Open) && !link.Missed.IsSettled) await Task.Delay(LongestPause, time);
        if (IsIn(LinkState.Open)) await Task.Delay(SettlingTime, time);
        if (IsIn(LinkState.Open)) link.NoteSettled();

        bool IsDown() => IsIn(LinkState.Down);
        bool IsIn(LinkState state) =>
            link.State == state && !link.IsClosed && round == Volatile.Read(ref _rounds);
    }

    private async Task<bool> PingAsync()
    {
        await Task.Yield(); // Leave the caller's stack, because the caller may be the connection that has just closed.
        return !link.IsClosed && await link.PingAsync(AnswerTime);
    }
}

using System.Diagnostics;

namespace Pinyon.Cluster;

/// <summary>Asks a member whether it answers: when a caller has to know, and again and again while it is down (R6).
/// </summary>
/// <param name="link">The link to the member.</param>
/// <param name="time">Where the time between two pings comes from.</param>
internal sealed class LinkPing(MemberLink link, TimeProvider time)
{
    // Requests do not wait for a member that is down, so nothing but this notices its return. The pauses grow: a member
    // that was away for a moment is found after a moment, and one that is gone for good costs a ping a second.

    /// <summary>After this without an answer the member is down.</summary>
    private static readonly TimeSpan AnswerTime = TimeSpan.FromSeconds(1);

    /// <summary>How long a member has to be back before what others have in its place is out of date.</summary>
    public static readonly TimeSpan SettlingTime = TimeSpan.FromSeconds(3);

    private static readonly TimeSpan ShortestPause = TimeSpan.FromMilliseconds(50);

    private static readonly TimeSpan LongestPause = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private Task<bool> _last = Task.FromResult(false);
    private Task<bool>? _next;
    private int _rounds;

    /// <summary>Pings the member now, once for all that ask before it has answered.</summary>
    /// <returns>Whether it answers.</returns>
    public Task<bool> AskAsync()
    {
        lock (_lock)
        {
            if (!_last.IsCompleted) return _next ??= AskAgainAsync(_last);
            return _last = PingAsync();
        }
    }

    // A ping that is under way may have been answered before what its caller asks about, so only its failure counts.
    private async Task<bool> AskAgainAsync(Task<bool> last)
    {
        bool answers = await last;
        Task<bool> ping;
        lock (_lock)
        {
            _next = null;
            ping = answers ? _last = PingAsync() : last;
        }

        return await ping;
    }

    /// <summary>Pings the member until it is not down any more, and has what it has missed.</summary>
    public async Task RepeatAsync()
    {
        Activity.Current = null;   // it serves many callers, so its pings belong to no caller's trace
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
        await Task.Yield();   // the caller may be the connection that has just ended
        return !link.IsClosed && await link.PingAsync(AnswerTime);
    }
}

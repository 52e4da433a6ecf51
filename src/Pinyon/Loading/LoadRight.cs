using System.Runtime.InteropServices;

namespace Pinyon.Loading;

/// <summary>
/// The load lease of one key: the lease tokens that have been granted to callers, and their expiration times. Callers
/// must hold <see cref="Gate"/>, and pass in the current time.
/// </summary>
/// <param name="longest">The load timeout in milliseconds, after which a second caller may be granted a token.</param>
internal sealed class LoadRight(long longest)
{
    // A lease token is the version that the loaded entry will have. The next caller gets a token when the previous
    // token is in one of these states:
    //
    //   released    The holder's factory failed or was cancelled.
    //   expired     The token was not renewed for two seconds, because the holder died or never received it.
    //   timed out   The token is still being renewed, but the load timeout has passed. It stays valid, because the
    //               slow load may still finish first. At most two tokens are valid at once, to protect a slow origin.

    /// <summary>The time after which a lease token expires unless its holder renews it, in milliseconds.</summary>
    public const long SilentAfter = 2000;

    private const int MostLoads = 2;

    private readonly List<Ticket> _tickets = new(MostLoads);

    public Lock Gate { get; } = new();

    /// <summary>
    /// Completes with the release flags when the lease is released or revoked, so that waiting callers try again. Their
    /// continuations run on the completing thread.
    /// </summary>
    public TaskCompletionSource<RightMarks> Changed { get; set; } = new();

    /// <summary>
    /// Whether the lease has been revoked and removed from its table, which invalidates all its tokens.
    /// </summary>
    public bool IsEnded { get; set; }

    /// <summary>
    /// The latest expiration time among the lease's tokens, which may be in the past, or 0 if the lease has no tokens.
    /// </summary>
    public long SilentAt => _tickets.Select(static ticket => ticket.SilentAt).DefaultIfEmpty().Max();

    /// <summary>Removes expired tokens, and returns the earliest time at which another token can be granted.</summary>
    public long FreeAt(long now)
    {
        _tickets.RemoveAll(ticket => ticket.SilentAt <= now);
        return _tickets switch
        {
            [] => now,
            [var only] => Math.Min(only.SilentAt, only.OverstaysAt),
            _ => _tickets.Min(static ticket => ticket.SilentAt),
        };
    }

    public void Grant(ulong version, long now) => _tickets.Add(new Ticket(version, now + SilentAfter, now + longest));

    public bool Has(ulong version) => !IsEnded && _tickets.Exists(ticket => ticket.Version == version);

    /// <summary>Renews the lease token <paramref name="version"/>, which must belong to this lease.</summary>
    /// <returns>True if the load is still within the load timeout.</returns>
    public bool Extend(ulong version, long now)
    {
        int place = _tickets.FindIndex(ticket => ticket.Version == version);
        _tickets[place] = _tickets[place] with { SilentAt = now + SilentAfter };
        return now < _tickets[place].OverstaysAt;
    }

    public void Release(ulong version) => _tickets.RemoveAll(ticket => ticket.Version == version);

    [StructLayout(LayoutKind.Auto)]
    private readonly record struct Ticket(ulong Version, long SilentAt, long OverstaysAt);
}

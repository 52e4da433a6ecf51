using System.Runtime.InteropServices;

namespace Pinyon.Loading;

/// <summary>The tickets granted for one key. The caller holds the lock and passes the time.</summary>
/// <param name="longest">Milliseconds after which a caller has overstayed.</param>
internal sealed class LoadRight(long longest)
{
    // A ticket is the version that the entry will have (R3). The next claim gets one when the last one has ended:
    //
    //   released      its caller's factory has failed, or was cancelled
    //   silent        not extended for two seconds: its caller has died, or never got the grant
    //   overstayed    extended, but for too long. It stays, since a slow load may still be the first to deliver. With
    //                 two of these there is no third: an origin that slow must not get more.

    /// <summary>Milliseconds that a ticket lasts without a sign of its caller.</summary>
    public const long SilentAfter = 2000;

    private const int MostLoads = 2;

    private readonly List<Ticket> _tickets = new(MostLoads);

    public Lock Gate { get; } = new();

    /// <summary>Completes when waiting claims should look again, with the flags of a release. They continue on
    /// the thread that completes it.</summary>
    public TaskCompletionSource<RightMarks> Changed { get; set; } = new();

    /// <summary>It is out of its table, and its tickets are void.</summary>
    public bool IsEnded { get; set; }

    /// <summary>When the last of its callers falls silent, or fell; 0 if it has none.</summary>
    public long SilentAt => _tickets.Select(static ticket => ticket.SilentAt).DefaultIfEmpty().Max();

    /// <summary>When another ticket can be granted at the earliest.</summary>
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

    /// <summary>Notes a sign of life for a ticket that it has.</summary>
    /// <returns>Whether the ticket is within its time.</returns>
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

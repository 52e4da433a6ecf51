using Pinyon.Peers.Budget;

namespace Pinyon.Peers;

/// <summary>A member's answer to one request: its own ring and clock, and a result for each item, in order.</summary>
/// <param name="Ring">Fingerprint of the receiver's slot table (R1); 0 = it has not joined yet (R6).</param>
/// <param name="Clock">The receiver's hybrid logical clock (R2).</param>
/// <param name="Results">As many as the request had items.</param>
/// <param name="Lease">The number of the lease that copies in the results belong to; 0 = there is none (R4).</param>
/// <param name="LeaseTime">
/// For how many milliseconds the lease is granted, counted from the sending of the request; 0 = it is not renewed.
/// </param>
internal sealed record PeerReply(
    ulong Ring,
    ulong Clock,
    PeerResult[] Results,
    ulong Lease = 0,
    long LeaseTime = 0) : IDisposable
{
    /// <summary>At its sender: the bytes of the message budget that its values have taken.</summary>
    public BudgetShare Share { get; init; } = BudgetShare.None;

    /// <summary>
    /// At its sender: the threads that loaded its values, if any were loaded. The reply comes on one of them, which may
    /// have more loads to run, so replies can be sent together.
    /// </summary>
    public TaskScheduler? Threads { get; init; }

    /// <summary>Whether the receiver has asked the other members for its slots; before, it cannot answer for any.
    /// </summary>
    public bool HasJoined => Ring != 0;

    /// <summary>Whether its first value is read in pieces.</summary>
    public bool IsStreamed => Results.Length > 0 && Results[0].Stream is not null;

    /// <summary>Reads the first value to its end, for a caller that wants its bytes.</summary>
    /// <exception cref="PeerException">The rest of it cannot be had.</exception>
    public async ValueTask<PeerReply> ReadToEndAsync(CancellationToken cancellationToken)
    {
        PeerResult first = await Results[0].ReadToEndAsync(cancellationToken);
        return this with { Results = [first, .. Results.Skip(1)] };
    }

    /// <summary>It was sent, or is no longer wanted.</summary>
    public void Dispose()
    {
        Share.Dispose();
        if (Results.Length > 0) Results[0].Stream?.Dispose();
    }
}

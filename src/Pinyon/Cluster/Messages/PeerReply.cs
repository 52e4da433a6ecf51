namespace Pinyon.Messages;

/// <summary>
/// A member's reply to one request: the member's ring checksum and clock, and one result for each item.
/// </summary>
/// <param name="RingChecksum">
/// The ring checksum of the replying member's slot table, or zero if that member has not joined the cluster yet.
/// </param>
/// <param name="Clock">The replying member's hybrid logical clock.</param>
/// <param name="Results">One result for each item of the request, in the same order.</param>
/// <param name="LeaseId">
/// The ID of the read lease under which the results may be stored in the near cache, or zero if there is none.
/// </param>
/// <param name="LeaseMilliseconds">
/// The duration of the read lease in milliseconds, counted from when the request was sent. Zero means that the lease
/// was not renewed.
/// </param>
internal sealed record PeerReply(
    ulong RingChecksum,
    ulong Clock,
    PeerResult[] Results,
    ulong LeaseId = 0,
    long LeaseMilliseconds = 0) : IDisposable
{
    /// <summary>
    /// The bytes of the message budget that are reserved for this reply's values. Set only on the node that sends the
    /// reply.
    /// </summary>
    public BudgetReservation Reservation { get; init; } = BudgetReservation.None;

    /// <summary>
    /// Whether the replying member has joined the cluster, which means that it has requested its slots from the other
    /// members. Until then, the member cannot serve any slot, and replies with a ring checksum of zero.
    /// </summary>
    public bool HasJoined => RingChecksum != 0;

    /// <summary>Whether the first result's value is a stream rather than bytes in memory.</summary>
    public bool IsStreamed => Results.Length > 0 && Results[0].Stream is not null;

    /// <summary>
    /// Reads the first result's streamed value into memory, and returns a copy of the reply that contains the bytes.
    /// </summary>
    /// <exception cref="PeerException">The rest of the value could not be received.</exception>
    public async ValueTask<PeerReply> ReadToEndAsync(CancellationToken cancellationToken)
    {
        PeerResult first = await Results[0].ReadToEndAsync(cancellationToken);
        return this with { Results = [first, .. Results.Skip(1)] };
    }

    /// <summary>
    /// Releases the memory that the reply has reserved in the message budget, and closes its value stream. Call this
    /// after the reply has been sent or discarded.
    /// </summary>
    public void Dispose()
    {
        Reservation.Dispose();
        if (Results.Length > 0) Results[0].Stream?.Dispose();
    }
}

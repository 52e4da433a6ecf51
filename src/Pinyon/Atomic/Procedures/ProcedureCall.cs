using Pinyon.Messages;

namespace Pinyon.Procedures;

/// <summary>A front end's request to run a <see cref="Procedure"/> at the owner of its keys.</summary>
/// <param name="Name">The procedure's name in the owner's <see cref="ProcedureTable"/>.</param>
/// <param name="Kind">Whether the procedure writes, and whether it may be repeated after a failure.</param>
/// <param name="Keys">The keys that the procedure may use. The first key selects the owner.</param>
/// <param name="Argument">The procedure's argument.</param>
internal sealed record ProcedureCall(string Name, ProcedureKind Kind, CacheKey[] Keys, ReadOnlyMemory<byte> Argument)
{
    /// <inheritdoc cref="PeerProcedure.MaxKeys"/>
    public const int MaxKeys = PeerProcedure.MaxKeys;

    /// <inheritdoc cref="PeerProcedure.MaxCopiedBytes"/>
    public int MaxCopiedBytes { get; init; } = int.MaxValue;

    /// <inheritdoc cref="PeerProcedure.Origin"/>
    public ulong Origin { get; init; }

    /// <inheritdoc cref="PeerProcedure.ToItem"/>
    public PeerItem ToItem(TransactionTicket? ticket = null) => new PeerProcedure(Name, Keys)
    {
        MaxCopiedBytes = MaxCopiedBytes,
        Origin = Origin,
        Ticket = ticket,
        Kind = Kind,
    }.ToItem(Argument);
}

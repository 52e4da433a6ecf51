namespace Pinyon.Messages;

/// <summary>
/// Describes a call of a procedure that the owner of its keys runs. The item's value is the argument.
/// </summary>
/// <param name="Name">The name under which the owner has registered the code to run.</param>
/// <param name="Keys">The keys that the procedure may use. The call is routed by the first key.</param>
internal sealed record PeerProcedure(string Name, CacheKey[] Keys) : PeerDetail
{
    /// <summary>The maximum number of keys in one call.</summary>
    public const int MaxKeys = 50_000;

    /// <summary>The maximum length of a procedure's name, in characters.</summary>
    public const int MaxProcedureLength = 64;

    /// <summary>
    /// The total length of the stored values that the procedure may copy to the heap, for which the caller has reserved
    /// memory. A procedure that needs more changes nothing, and the status is <see cref="PeerStatus.NeedsMemory"/>.
    /// </summary>
    public int MaxCopiedBytes { get; init; } = int.MaxValue;

    /// <summary>
    /// A number by which the sender recognizes the call's writes in a <see cref="ChangeReport"/>, or zero.
    /// </summary>
    public ulong Origin { get; init; }

    /// <summary>
    /// The distributed transaction that this call belongs to, or null if the call is a whole transaction.
    /// </summary>
    public TransactionTicket? Ticket { get; init; }

    /// <summary>
    /// What the call does. A request of the operation <see cref="PeerOperation.UpdateProcedure"/> can mix all kinds.
    /// </summary>
    public ProcedureKind Kind { get; init; } = ProcedureKind.Update;

    /// <summary>
    /// Null, unless the call must not overtake the earlier calls of its request. It then runs only if they all have
    /// been executed, and their results have at most this total length. Otherwise the status is
    /// <see cref="PeerStatus.Skipped"/>.
    /// </summary>
    public int? MaxEarlierBytes { get; init; }

    /// <summary>The encoded size in bytes of the keys after the first, which is the item's own key.</summary>
    public override long Bytes
    {
        get
        {
            long bytes = 0;
            for (int i = 1; i < Keys.Length; i++) bytes += sizeof(ushort) + Keys[i].Bytes.Length;
            return bytes;
        }
    }

    /// <summary>Returns the request item that runs this call with an argument.</summary>
    /// <exception cref="CacheException">The call has more than <see cref="MaxKeys"/> keys.</exception>
    public PeerItem ToItem(ReadOnlyMemory<byte> argument) => Keys.Length <= MaxKeys
        ? new PeerItem(Keys[0], argument) { Procedure = this }
        : throw new CacheException(
            CacheFailure.TooLarge, $"A transaction can have at most {MaxKeys} keys. Split it into smaller ones.");
}

/// <summary>The size of a procedure that exceeded its <see cref="PeerProcedure.MaxCopiedBytes"/>.</summary>
/// <param name="Length">The number of bytes that the sender must allow for the procedure to succeed.</param>
internal sealed record ProcedureSize(int Length) : PeerDetail;

/// <summary>Says whether a procedure writes, and whether it may be repeated after a failure.</summary>
internal enum ProcedureKind : byte
{
    /// <summary>The procedure only reads. It can be retried anywhere.</summary>
    ReadOnly,

    /// <summary>
    /// The procedure's writes do not depend on the existing entries, so it is retried like an unconditional set.
    /// </summary>
    PlainWrite,

    /// <summary>
    /// No write of the procedure depends on the existing entries, but it is never resent if its reply is lost. It is
    /// part of a distributed transaction, or its reads would then see later writes.
    /// </summary>
    Unrepeatable,

    /// <summary>
    /// The procedure's writes depend on the existing entries. It is never resent if its reply is lost.
    /// </summary>
    Update,
}

/// <summary>Maps each <see cref="ProcedureKind"/> to the peer operation that has its retry rules.</summary>
internal static class ProcedureKinds
{
    public static PeerOperation ToOperation(this ProcedureKind kind) => kind switch
    {
        ProcedureKind.ReadOnly => PeerOperation.ReadProcedure,
        ProcedureKind.PlainWrite => PeerOperation.WriteProcedure,
        _ => PeerOperation.UpdateProcedure,
    };
}

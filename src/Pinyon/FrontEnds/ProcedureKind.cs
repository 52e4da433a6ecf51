using Pinyon.Messages;

namespace Pinyon.FrontEnds;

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

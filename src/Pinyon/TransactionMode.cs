namespace Pinyon;

/// <summary>How a distributed transaction is isolated. The numbers are sent between members.</summary>
internal enum TransactionMode : byte
{
    /// <summary>The owners lock the keys and buffer the writes until the commit. The transaction can restart.</summary>
    Locking,

    /// <summary>
    /// The transaction only reads and takes no locks, so it delays nobody. It restarts if a key changes before its end.
    /// </summary>
    Optimistic,

    /// <summary>
    /// Each write is applied at once, so the transaction needs no buffer, and cannot restart. A cluster has one such
    /// transaction at a time, which wins every conflict.
    /// </summary>
    Irrevocable,
}

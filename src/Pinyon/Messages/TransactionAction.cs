namespace Pinyon.Messages;

/// <summary>What an owner does with its part of a distributed transaction. The numbers are sent to members.</summary>
internal enum TransactionAction : byte
{
    /// <summary>Extends the lease of the locks.</summary>
    Renew,

    /// <summary>Applies the buffered writes, and releases the locks.</summary>
    Commit,

    /// <summary>Discards the buffered writes, and releases the locks.</summary>
    Abort,
}

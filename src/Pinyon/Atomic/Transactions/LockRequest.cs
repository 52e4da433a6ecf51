namespace Pinyon.Transactions;

/// <summary>A request for the locks of some keys, which are granted together.</summary>
/// <param name="holder">The holder that gets the locks.</param>
/// <param name="keys">The hashes of the keys.</param>
/// <param name="mayWaitForOlder">Whether the holder has no locks at any owner, and requests none elsewhere.</param>
internal sealed class LockRequest(LockHolder holder, IEnumerable<ulong> keys, bool mayWaitForOlder)
{
    public LockHolder Holder => holder;

    public bool MayWaitForOlder => mayWaitForOlder;

    public HashSet<ulong> Keys { get; } = [.. keys];

    public LockState State { get; set; }

    /// <summary>The key because of which the request was refused.</summary>
    public ulong ConflictingKey { get; set; }
}

/// <summary>The state of a <see cref="LockRequest"/>. Only <see cref="Waiting"/> can change.</summary>
internal enum LockState : byte
{
    Waiting,
    Granted,

    /// <summary>Waiting could deadlock. The holder must release all its locks, and can then start again.</summary>
    Refused,

    /// <summary>The holder has stopped waiting.</summary>
    Cancelled,
}

namespace Pinyon.Transactions;

/// <summary>
/// A transaction, or a single operation, that holds or requests locks in a <see cref="TransactionLockTable"/>.
/// </summary>
/// <param name="timestamp">The holder's age. A lower timestamp is older.</param>
/// <param name="transactionId">The ID of the transaction or long procedure, or null for a brief operation.</param>
internal sealed class LockHolder(ulong timestamp, ulong? transactionId)
{
    private readonly (ulong Timestamp, ulong Id) _age = (timestamp, transactionId ?? 0);

    public bool IsTransaction { get; } = transactionId is not null;

    /// <summary>Whether the holder only reads, so that other such holders can have the same locks.</summary>
    public bool IsShared { get; init; }

    /// <summary>Whether the holder locks all keys of the group at once.</summary>
    public bool LocksGroup { get; init; }

    /// <summary>The hashes of the locked keys. Only the table uses them.</summary>
    public HashSet<ulong> Keys { get; } = [];

    /// <summary>The requests that are waiting. Only the table uses them.</summary>
    public List<LockRequest> Requests { get; } = [];

    /// <summary>
    /// Whether reads must wait: the holder has buffered writes, which another owner may already have committed, or has
    /// locked an entry that a reader could see expire.
    /// </summary>
    public bool BlocksReads
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <summary>The time at which the holder sees its keys. The store retains the entries that expire later.</summary>
    public long EntryTime
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }
    = long.MaxValue;

    /// <summary>Whether this is a single operation on one key. It goes first, and anybody may wait for it.</summary>
    public bool IsBrief => !IsTransaction && _age.Timestamp == 0;

    public static LockHolder CreateBrief() => new(timestamp: 0, transactionId: null);

    public bool IsOlderThan(LockHolder other) => _age.CompareTo(other._age) < 0;

    public bool ConflictsWith(LockHolder other) => other != this && !(IsShared && other.IsShared);
}

using System.Runtime.InteropServices;

namespace Pinyon.Store;

/// <summary>The metadata and the precondition for a write, a removal or an expiration change.</summary>
/// <param name="Version">
/// The entry's new version. With <see cref="Condition.IfNewer"/>, this version is also compared with the stored
/// version.
/// </param>
/// <param name="Flags">
/// Caller-defined flags, which the store does not interpret. An expiration change keeps the existing flags.
/// </param>
/// <param name="ExpiresAt">
/// The time at which the time to live ends, in milliseconds on the clock that the caller passes as <c>now</c>, or 0 for
/// no time to live. A time in the past is valid and expires the entry immediately.
/// </param>
/// <param name="TimeToIdle">
/// The time to idle: how long the entry lives after its last access, in milliseconds, or 0 for no limit.
/// </param>
/// <param name="When">The condition under which the operation is applied.</param>
/// <param name="ExpectedVersion">
/// With <see cref="Condition.IfVersion"/>, the version that the entry must have. With <see cref="Condition.IfNewer"/>,
/// the writer asserts that it has seen all removals below this version, so the store ignores a lower tombstone
/// watermark (the version threshold that replaces dropped tombstones).
/// </param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct WriteOptions(
    ulong Version,
    uint Flags = 0,
    long ExpiresAt = 0,
    long TimeToIdle = 0,
    Condition When = Condition.Always,
    ulong ExpectedVersion = 0)
{
    /// <summary>
    /// A caller-defined bit that is stored in the entry's header at no memory cost. An expiration change keeps the
    /// existing bit.
    /// </summary>
    public bool IsMarked { get; init; }

    /// <summary>
    /// For a copy of another store's entry, the milliseconds that remain of its time to idle. With 0, the whole
    /// <see cref="TimeToIdle"/> remains.
    /// </summary>
    public long IdleRemaining { get; init; }

    /// <summary>
    /// For a copy of another store's entry, how often the entry was accessed there. A copy that was never accessed is
    /// the next to be evicted, so such copies displace each other instead of the entries that are in use.
    /// </summary>
    public AccessFrequency Frequency { get; init; }

    /// <summary>
    /// Whether the writer has just released a reservation (<see cref="EntryStore.TryReserveUnevictable"/>) for this
    /// write. The write may then overdraw the quota, in case another writer has taken that memory meanwhile.
    /// </summary>
    public bool IsReserved { get; init; }

    /// <summary>
    /// Whether the entry may not be evicted, and another store has already accepted it. Refusing such an entry could
    /// lose it, so it has a higher limit in the whole <see cref="SharedBudget"/>, and none in the store's share.
    /// </summary>
    public bool IsUnevictableCopy { get; init; }

    /// <summary>How long the written entry lives without an access, in milliseconds, or 0 for no limit.</summary>
    public long InitialIdleTime => IdleRemaining == 0 ? TimeToIdle : Math.Min(IdleRemaining, TimeToIdle);
}

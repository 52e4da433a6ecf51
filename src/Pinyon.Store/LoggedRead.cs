namespace Pinyon.Store;

/// <summary>An entry that was read recently, as returned by <see cref="EntryStore.TakeLoggedReads"/>.</summary>
/// <param name="Key">A copy of the entry's key.</param>
/// <param name="Version">The entry's current version.</param>
/// <param name="Usage">The entry's current access frequency and remaining idle time.</param>
internal readonly record struct LoggedRead(ReadOnlyMemory<byte> Key, ulong Version, EntryUsage Usage)
{
    /// <summary>Whether the read was logged because it postponed the entry's expiration into a later step.</summary>
    public bool IsIdleRestart { get; init; }
}

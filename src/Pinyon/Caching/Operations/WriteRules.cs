using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Store;

namespace Pinyon.Operations;

/// <summary>Helpers for conditional writes: evaluating the condition and creating failure results.</summary>
internal static class WriteRules
{
    /// <summary>Returns whether the item's write condition holds for the current entry.</summary>
    /// <param name="item">The item that carries the condition and the expected version.</param>
    /// <param name="entry">The key's entry. Its ETag version matches like its own version.</param>
    public static bool IsConditionMet(in PeerItem item, in EntryHeader entry) => item.When switch
    {
        Condition.Always => true,
        Condition.IfAbsent => entry.VisibleVersion == 0,
        Condition.IfPresent => entry.VisibleVersion != 0,
        _ when entry.VisibleVersion == 0 || item.ExpectedVersion == 0 => false,
        _ => item.ExpectedVersion == entry.Version || item.ExpectedVersion == entry.ETagVersion,
    };

    /// <summary>
    /// Returns a "condition failed" result that reports the entry's current version, or 0 if there is no entry.
    /// </summary>
    public static PeerResult ConditionFailed(ulong visibleVersion) =>
        new(PeerStatus.ConditionFailed, Version: visibleVersion);

    /// <summary>Returns the status for a value that the store has accepted, or has refused for lack of space.</summary>
    public static PeerStatus ToStatus(WriteStatus status) => status switch
    {
        WriteStatus.Stored => PeerStatus.Stored,
        WriteStatus.OutOfMemory => PeerStatus.OutOfMemory,
        _ => PeerStatus.TooLarge,
    };

    /// <summary>
    /// Returns the "deadline exceeded" result for a write that came too late: the version (a timestamp) that it would
    /// have received is past the write's deadline.
    /// </summary>
    public static PeerResult DeadlineExceeded(ulong version) =>
        new(PeerStatus.DeadlineExceeded) { Detail = new ClockRejection(version) };
}

namespace Pinyon.Entries;

/// <summary>
/// Bounds the removals by tag or prefix that a node no longer remembers. The node's store has no entry that they
/// invalidate, but an old entry from elsewhere may be one.
/// </summary>
/// <param name="Version">No forgotten watermark is higher, so entries with a higher version are unaffected.</param>
/// <param name="RaiseCount">The node's count of raised watermarks by which all forgotten ones had been raised.</param>
/// <param name="AppliedAt">A reading of the hybrid logical clock by which all members had applied the removals.</param>
internal sealed record ForgottenWatermarks(ulong Version, long RaiseCount, ulong AppliedAt)
{
    public static ForgottenWatermarks None { get; } = new(0, 0, 0);

    /// <summary>Returns whether a forgotten removal may apply to an entry that this node checked earlier.</summary>
    /// <param name="version">The entry's version.</param>
    /// <param name="checkedRaiseCount">The count of raised watermarks when the entry was last found valid.</param>
    public bool MayCoverLocalCopy(ulong version, long checkedRaiseCount) =>
        version <= Version && checkedRaiseCount < RaiseCount;

    /// <summary>Returns whether a forgotten removal may apply to an entry that another member has sent.</summary>
    /// <param name="version">The entry's version.</param>
    /// <param name="readAt">The sender's hybrid logical clock when it found the entry valid.</param>
    public bool MayCoverReceivedCopy(ulong version, ulong readAt) => version <= Version && readAt < AppliedAt;
}

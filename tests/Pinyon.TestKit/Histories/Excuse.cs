namespace Pinyon.TestKit.Histories;

/// <summary>
/// The exceptions to the read-your-writes guarantee that apply to one key during an
/// <see cref="OperationKind.Change"/>. Reads can always return a value that was current when the change began.
/// </summary>
internal sealed record Excuse
{
    /// <summary>The exceptions for a change about whose cause nothing is known.</summary>
    public static Excuse Default { get; } = new()
    {
        MayMiss = true,
        MayReorderWrites = true,
    };

    /// <summary>Whether reads can miss, because they reach only members that have no copy of the entry.</summary>
    public bool MayMiss { get; init; }

    /// <summary>Whether an earlier write can win against a later one, because the members' clocks differ.</summary>
    public bool MayReorderWrites { get; init; }

    /// <summary>
    /// Whether an older value can survive an acknowledged write, because every copy of that write can be lost.
    /// </summary>
    public bool MayLoseWrites { get; init; }

    /// <summary>
    /// Whether loaded values expire. A loaded value replaces the record of a delete, so the owner accepts an older
    /// write from the other side once that value has expired.
    /// </summary>
    public bool LoadsExpire { get; init; }

    /// <summary>
    /// How far the target of a migration may be behind when the change begins. Reads can return a value
    /// that was overwritten within this time before the change.
    /// </summary>
    public TimeSpan MaxCopyLag { get; init; }

    /// <summary>The number of times that the key may be loaded again.</summary>
    public int Reloads { get; init; }

    /// <summary>
    /// The number of times that a fallback node may repeat its own load, because it has dropped the value when the
    /// owner returned.
    /// </summary>
    public int FallbackReloads { get; init; }
}

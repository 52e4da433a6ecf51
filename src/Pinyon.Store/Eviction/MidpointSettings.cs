namespace Pinyon.Store.Eviction;

/// <summary>The settings of <see cref="MidpointLruPolicy"/>. The defaults are those of InnoDB.</summary>
internal sealed record MidpointSettings
{
    public const int DefaultOldPercent = 37;

    private const int RatioScale = 1024;
    private const int ThreeEighths = RatioScale * 3 / 8;

    /// <summary>
    /// The percentage of the LRU list that forms the old sublist, where new entries start: 5 to 95, like
    /// <c>innodb_old_blocks_pct</c>. As in InnoDB, the default of 37 means exactly 3/8. A higher value gives new
    /// entries more time to be requested again, but leaves less space for promoted entries.
    /// </summary>
    public int OldPercent { get; init; } = DefaultOldPercent;

    /// <summary>
    /// The minimum age in milliseconds at which a hit promotes an entry from the old sublist to the young sublist, like
    /// <c>innodb_old_blocks_time</c>. With 0, the first hit promotes the entry.
    /// </summary>
    /// <remarks>
    /// A higher value resists scans that read each key twice, but does not promote entries that are hot only briefly.
    /// The value must be well below the time that an entry spends in the old sublist, or no entry is ever promoted.
    /// </remarks>
    public int PromotionMilliseconds { get; init; } = 1000;

    /// <summary>
    /// Whether hits reorder the LRU list before the first eviction. The default is false, as in InnoDB. If true, the
    /// policy identifies popular entries earlier, but the work is wasted if all entries fit.
    /// </summary>
    public bool MovesWhileFilling { get; init; }

    /// <summary>
    /// Returns the target length of the old sublist for a list of <paramref name="entries"/> entries. Rounds to the
    /// nearest integer, whereas InnoDB rounds down.
    /// </summary>
    public int GetTargetOldCount(int entries)
    {
        int oldRatio = OldPercent == DefaultOldPercent ? ThreeEighths : OldPercent * RatioScale / 100;
        return (int)(((long)entries * oldRatio + RatioScale / 2) / RatioScale);
    }
}

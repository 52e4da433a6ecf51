namespace Pinyon.Store.Shards;

/// <summary>
/// Checks a write's <see cref="Condition"/> against the key's current entry, its tombstone and its tombstone watermark.
/// </summary>
internal sealed class PlaceRules(EntryRegister register)
{
    /// <summary>
    /// Returns <paramref name="place"/> if it refers to a live entry, or 0 if it is 0 or refers to a tombstone.
    /// </summary>
    public uint AliveOf(uint place) => place != 0 && register.Memory.IsTombstone(place) ? 0 : place;

    public ulong? VersionOf(uint entry) => entry == 0 ? null : register.Memory.Version(entry);

    /// <summary>
    /// Returns whether the condition is <see cref="Condition.IfNewer"/> and the write has the same version as
    /// <paramref name="entry"/>. The caller must then break the tie by comparing the values.
    /// </summary>
    public bool IsTie(scoped in WriteOptions options, uint entry) => ConditionRule.IsTie(in options, VersionOf(entry));

    /// <summary>
    /// Returns a <see cref="WriteStatus.ConditionFailed"/> result if the write must be rejected, or null if the write
    /// may proceed.
    /// </summary>
    /// <param name="options">The write's condition and the versions that it compares.</param>
    /// <param name="key">The key that is being written.</param>
    /// <param name="place">The key's current entry or tombstone, or 0 if it has neither.</param>
    /// <param name="winsTie">
    /// True if the versions are equal and the new value wins the tie against the current value.
    /// </param>
    public WriteResult? Refusal(scoped in WriteOptions options, scoped EntryKey key, uint place, bool winsTie)
    {
        if (options.When == Condition.IfNewer)
        {
            ulong bar = BarOf(key, place, options.Expected);
            if (bar != 0 && options.Version <= bar)
            {
                return new(WriteStatus.ConditionFailed, Math.Max(bar, VersionOf(place) ?? 0));
            }
        }

        ulong? version = VersionOf(AliveOf(place));
        bool holds = winsTie || ConditionRule.Allows(in options, version);
        return holds ? null : new WriteResult(WriteStatus.ConditionFailed, version ?? 0);
    }

    /// <summary>
    /// Returns the version that a write under <see cref="Condition.IfNewer"/> must exceed because the key may have been
    /// removed: the higher of the key's tombstone and watermark, or 0 if neither applies. A watermark below
    /// <paramref name="knownUntil"/> is ignored.
    /// </summary>
    private ulong BarOf(scoped EntryKey key, uint place, ulong knownUntil)
    {
        // A live entry is newer than any removal of its key, so the watermark does not apply.
        if (AliveOf(place) != 0) return 0;
        ulong floor = register.Floors.Of(key.Bytes);
        return Math.Max(floor < knownUntil ? 0 : floor, VersionOf(place) ?? 0);
    }
}

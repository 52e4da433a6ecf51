using System.Runtime.CompilerServices;

namespace Pinyon.Store.Shards;

/// <summary>
/// Checks a write's <see cref="Condition"/> against the key's current entry, its tombstone (the record of a removal)
/// and its tombstone watermark (the version threshold that replaces dropped tombstones).
/// </summary>
internal sealed class WritePreconditionChecker(EntryRegistry registry)
{
    /// <summary>
    /// Returns <paramref name="existing"/> if it refers to a live entry, or 0 if it is 0 or refers to a tombstone.
    /// </summary>
    public uint ExcludeTombstone(uint existing) =>
        existing != 0 && registry.Memory.IsTombstone(existing) ? 0 : existing;

    public ulong? GetVersion(uint entry) => entry == 0 ? null : registry.Memory.Version(entry);

    /// <summary>Returns true for the usual overwrite, whose version only has to exceed that of a live entry.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool IsNewer(scoped in WriteOptions options, uint entry) =>
        options.When is Condition.IfNewer && entry != 0 && options.Version > registry.Memory.Version(entry);

    /// <summary>
    /// Returns whether the condition is <see cref="Condition.IfNewer"/> and the write has the same version as
    /// <paramref name="entry"/>. The caller must then break the tie by comparing the values.
    /// </summary>
    public bool IsTie(scoped in WriteOptions options, uint entry) =>
        ConditionEvaluator.IsTie(in options, GetVersion(entry));

    /// <summary>
    /// Returns a <see cref="WriteStatus.ConditionFailed"/> result if the write must be rejected, or null if the write
    /// may proceed.
    /// </summary>
    /// <param name="options">The write's condition and the versions that it compares.</param>
    /// <param name="key">The key that is being written.</param>
    /// <param name="existing">The key's current entry or tombstone, or 0 if it has neither.</param>
    /// <param name="winsTie">
    /// True if the versions are equal and the new value wins the tie against the current value.
    /// </param>
    public WriteResult? GetRejection(scoped in WriteOptions options, scoped EntryKey key, uint existing, bool winsTie)
    {
        if (options.When == Condition.IfNewer)
        {
            ulong removalVersion = GetRemovalVersion(key, existing, options.ExpectedVersion);
            if (removalVersion != 0 && ConditionEvaluator.IsSuperseded(in options, removalVersion, isRemoval: false))
            {
                return new(WriteStatus.ConditionFailed, Math.Max(removalVersion, GetVersion(existing) ?? 0));
            }
        }

        ulong? version = GetVersion(ExcludeTombstone(existing));
        bool isMet = winsTie || ConditionEvaluator.IsMet(in options, version);
        return isMet ? null : new WriteResult(WriteStatus.ConditionFailed, version ?? 0);
    }

    /// <summary>
    /// Returns the version that a write under <see cref="Condition.IfNewer"/> must exceed because the key may have been
    /// removed: the higher of the key's tombstone and watermark, or 0 if neither applies. A watermark below
    /// <paramref name="knownRemovalsBelow"/> is ignored.
    /// </summary>
    private ulong GetRemovalVersion(scoped EntryKey key, uint existing, ulong knownRemovalsBelow)
    {
        // A live entry is newer than any removal of its key, so the watermark does not apply.
        if (ExcludeTombstone(existing) != 0) return 0;
        ulong watermark = registry.Watermarks.GetForKey(key.Bytes);
        return Math.Max(watermark < knownRemovalsBelow ? 0 : watermark, GetVersion(existing) ?? 0);
    }
}

namespace Pinyon.Store.Shards;

/// <summary>
/// Evaluates the <see cref="Condition"/> of a write, removal or expiration change against the version of the key's
/// current entry.
/// </summary>
internal static class ConditionEvaluator
{
    /// <summary>Returns whether the key's current entry meets the operation's condition.</summary>
    /// <param name="options">The condition and the versions that it compares.</param>
    /// <param name="version">
    /// The version of the key's current, unexpired entry, or null if the key has no entry.
    /// </param>
    /// <param name="isRemoval">Whether the operation removes the key.</param>
    public static bool IsMet(scoped in WriteOptions options, ulong? version, bool isRemoval = false) =>
        options.When switch
        {
            Condition.Always => true,
            Condition.IfAbsent => version is null,
            Condition.IfPresent => version is not null,
            Condition.IfVersion => version == options.ExpectedVersion,
            _ => Merge(options, version, isRemoval) is MergeRule.Decision.Replace,
        };

    /// <summary>Returns whether only a comparison of the values can decide a write.</summary>
    public static bool IsTie(scoped in WriteOptions options, ulong? version) => options.When == Condition.IfNewer
        && Merge(options, version, isRemoval: false) is MergeRule.Decision.CompareValues;

    /// <summary>Returns whether a key's removal at the given version supersedes a write or another removal.</summary>
    public static bool IsSuperseded(scoped in WriteOptions options, ulong removalVersion, bool isRemoval) =>
        MergeRule.Decide(new(removalVersion, IsRemoval: true), new(options.Version, isRemoval))
            is MergeRule.Decision.Keep;

    private static MergeRule.Decision Merge(scoped in WriteOptions options, ulong? version, bool isRemoval) =>
        MergeRule.Decide(version is { } stored ? new(stored) : null, new(options.Version, isRemoval));
}

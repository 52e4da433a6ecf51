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
    public static bool IsMet(scoped in WriteOptions options, ulong? version) => options.When switch
    {
        Condition.Always => true,
        Condition.IfAbsent => version is null,
        Condition.IfPresent => version is not null,
        Condition.IfVersion => version == options.ExpectedVersion,
        _ => version is null || options.Version > version,
    };

    /// <summary>
    /// Returns whether the condition is <see cref="Condition.IfNewer"/> and the new version equals the current version.
    /// The caller must then break the tie.
    /// </summary>
    public static bool IsTie(scoped in WriteOptions options, ulong? version) =>
        options.When == Condition.IfNewer && options.Version == version;
}

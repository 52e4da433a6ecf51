using System.Runtime.InteropServices;

namespace Pinyon.Store.Shards;

/// <summary>
/// Decides between two states of a key under <see cref="Condition.IfNewer"/>, which replication and migration use.
/// </summary>
/// <remarks>
/// The states are totally ordered: by version, then a removal above an entry, then by value. A store keeps the highest
/// state, so stores that receive the same states agree, whatever the order and however often a state is repeated. This
/// is the last-writer-wins register of Shapiro et al., "Conflict-free Replicated Data Types" (2011).
/// </remarks>
internal static class MergeRule
{
    public enum Decision : byte
    {
        Keep,
        Replace,

        /// <summary>Both states are entries with the same version, so the greater value wins.</summary>
        CompareValues,
    }

    /// <summary>Decides whether an incoming state replaces the stored one.</summary>
    /// <param name="stored">The key's entry or tombstone, or null if it has neither.</param>
    /// <param name="incoming">The entry or removal that has arrived.</param>
    public static Decision Decide(State? stored, State incoming)
    {
        if (stored is not { } current || incoming.Version > current.Version) return Decision.Replace;
        if (incoming.Version < current.Version) return Decision.Keep;
        if (incoming.IsRemoval) return Decision.Replace;
        return current.IsRemoval ? Decision.Keep : Decision.CompareValues;
    }

    /// <summary>An entry or a removal of a key.</summary>
    [StructLayout(LayoutKind.Auto)]
    public readonly record struct State(ulong Version, bool IsRemoval = false);
}

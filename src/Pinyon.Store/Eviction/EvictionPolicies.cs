using System.Collections.Frozen;

namespace Pinyon.Store.Eviction;

/// <summary>
/// Maps the names of eviction policies to <see cref="EvictionPolicyKind"/> values, and creates the policies.
/// </summary>
internal static class EvictionPolicies
{
    private static readonly (string Name, EvictionPolicyKind Kind)[] Table =
    [
        ("w-tinylfu", EvictionPolicyKind.WTinyLfu),
        ("lru", EvictionPolicyKind.Lru),
        ("midpoint-lru", EvictionPolicyKind.MidpointLru),
    ];

    private static readonly FrozenDictionary<string, EvictionPolicyKind> Kinds =
        Table.ToFrozenDictionary(row => row.Name, row => row.Kind, StringComparer.Ordinal);

    /// <summary>The names of all eviction policies in display order, with the default policy first.</summary>
    public static IReadOnlyList<string> Names { get; } = [.. Table.Select(row => row.Name)];

    /// <summary>
    /// Converts a lowercase policy name such as <c>lru</c> to its <see cref="EvictionPolicyKind"/>. Returns false if
    /// the name is unknown.
    /// </summary>
    public static bool TryParse(string name, out EvictionPolicyKind kind) => Kinds.TryGetValue(name, out kind);

    /// <summary>Returns the name of a policy in the configuration, or its number if the policy is unknown.</summary>
    public static string GetName(EvictionPolicyKind kind) =>
        Array.Find(Table, row => row.Kind == kind).Name ?? kind.ToString();

    /// <summary>Creates the eviction policy for one shard.</summary>
    /// <param name="kind">The policy to create.</param>
    /// <param name="entries">The accessor for the shard's entries.</param>
    /// <param name="capacity">The maximum total charge, in bytes or entries.</param>
    /// <param name="expectedEntries">
    /// The estimated number of entries, which sets the initial size of the policy's tables.
    /// </param>
    /// <param name="midpoint">The settings for midpoint LRU, or null for the defaults.</param>
    internal static IEvictionPolicy Create(
        EvictionPolicyKind kind,
        PolicyEntryAccessor entries,
        long capacity,
        long expectedEntries,
        MidpointSettings? midpoint = null) => kind switch
        {
            EvictionPolicyKind.Lru => new LruPolicy(entries) { Capacity = capacity },
            EvictionPolicyKind.MidpointLru =>
                new MidpointLruPolicy(entries, capacity, expectedEntries, midpoint ?? new()),
            EvictionPolicyKind.WTinyLfu => new WTinyLfuPolicy(entries, capacity, expectedEntries),
            _ => throw new ArgumentOutOfRangeException(nameof(kind), kind, "Unknown eviction policy."),
        };
}

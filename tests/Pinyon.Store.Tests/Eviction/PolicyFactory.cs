using Pinyon.Store.Eviction;

namespace Pinyon.Store.Tests.Eviction;

/// <summary>Creates each policy by name, for tests that apply to all policies.</summary>
internal static class PolicyFactory
{
    public static TheoryData<string> Names => [.. EvictionPolicies.Names];

    public static IEvictionPolicy Make(string name, PolicyEntryAccessor entries, long capacity, long expectedEntries)
    {
        EvictionPolicies.TryParse(name, out EvictionPolicyKind kind).ShouldBeTrue(name);
        return EvictionPolicies.Create(kind, entries, capacity, expectedEntries);
    }
}

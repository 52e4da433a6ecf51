using Pinyon.Store.Eviction;

namespace Pinyon.Store.Tests.Eviction;

public sealed class EvictionPoliciesTests
{
    [Fact]
    public void Every_policy_has_a_name_and_the_names_follow_the_enum_order()
    {
        EvictionPolicies.Names.ShouldBe(["w-tinylfu", "lru", "midpoint-lru"]);
        EvictionPolicies.Names
            .Where(name => EvictionPolicies.TryParse(name, out _))
            .Select(name => EvictionPolicies.TryParse(name, out EvictionPolicyKind kind) ? kind : default)
            .ShouldBe(Enum.GetValues<EvictionPolicyKind>());
    }

    [Fact]
    public void An_unknown_policy_name_is_refused() => EvictionPolicies.TryParse("arc", out _).ShouldBeFalse();
}

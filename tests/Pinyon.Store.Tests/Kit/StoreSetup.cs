namespace Pinyon.Store.Tests.Kit;

/// <summary>Describes the store that a <see cref="StoreKit"/> tests.</summary>
/// <param name="ShardCount">The number of shards.</param>
/// <param name="Eviction">The eviction policy, or null to use the policy of each test's options.</param>
public sealed record StoreSetup(int ShardCount, EvictionPolicyKind? Eviction = null);

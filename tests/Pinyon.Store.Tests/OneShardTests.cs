using Pinyon.Store.Tests.Kit;

namespace Pinyon.Store.Tests;

/// <summary>Runs the shared store tests with one shard.</summary>
public static class OneShardTests
{
    private static readonly StoreSetup Setup = new(ShardCount: 1, EvictionPolicyKind.Lru);

    public sealed class ReadWrite() : ReadWriteKit(Setup);

    public sealed class Arguments() : ArgumentKit(Setup);

    public sealed class Conditions() : ConditionKit(Setup);

    public sealed class Expiry() : ExpiryKit(Setup);

    public sealed class Budget() : BudgetKit(Setup);

    public sealed class Scan() : ScanKit(Setup);

    public sealed class FilteredScan() : FilteredScanKit(Setup);

    public sealed class Model() : ModelKit(Setup);

    public sealed class Concurrency() : ConcurrencyKit(Setup);

    public sealed class Tombstones() : TombstoneKit(Setup);

    public sealed class LargeValues() : LargeValueKit(Setup);

    public sealed class Hottest() : HotKeysKit(Setup);
}

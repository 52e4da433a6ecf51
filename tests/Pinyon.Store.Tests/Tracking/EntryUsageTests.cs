using Pinyon.Store.Tests.Kit;
using Pinyon.Store.Tracking;
using Pinyon.TestKit;

namespace Pinyon.Store.Tests.Tracking;

/// <summary>The store's read log, and the export and import of access frequencies and remaining idle times.</summary>
public sealed class EntryUsageTests
{
    private static readonly WriteOptions Idle = new(Version: 1, TimeToIdle: 8_000);

    public static TheoryData<EvictionPolicyKind> Policies => [.. Enum.GetValues<EvictionPolicyKind>()];

    private static EntryKey Key => new("key"u8);

    [Fact]
    public void Peeks_and_pins_without_access_change_neither_statistics_nor_idle_time()
    {
        using EntryStore store = CreateStore();
        store.Put("key", "value", Idle);
        var sink = new CopySink();

        store.Peek(Key, now: 5_000, ref sink).ShouldBe(ReadStatus.Found);
        store.Peek(new EntryKey("absent"u8), now: 5_000, ref sink).ShouldBe(ReadStatus.NotFound);
        store.TryPin(Key, now: 5_000, out EntryPin? pin, isAccess: false).ShouldBeTrue();
        pin!.Dispose();

        store.TakeLoggedReads(now: 5_000).ShouldBeEmpty();
        store.Statistics.Gets.ShouldBe(0);
        store.GetUsage(Key, now: 5_000).ShouldBe(new EntryUsage(AccessFrequency.Never, IdleRemaining: 3_000));
        store.Peek(Key, now: 8_000, ref sink).ShouldBe(ReadStatus.NotFound);
    }

    [Theory]
    [MemberData(nameof(Policies))]
    public void The_read_log_reports_a_frequently_read_key_once_per_period(EvictionPolicyKind policy)
    {
        using EntryStore store = CreateStore(policy);
        store.Put("key", "value");

        ReadAndTake(times: 1).ShouldBe([AccessFrequency.Once]);
        ReadAndTake(times: 100).ShouldBe([AccessFrequency.Repeatedly]);
        ReadAndTake(times: 100).ShouldBeEmpty();
        store.StartReadLogPeriod();
        ReadAndTake(times: 100).ShouldBe([AccessFrequency.Repeatedly]);

        AccessFrequency[] ReadAndTake(int times)
        {
            for (int i = 0; i < times; i++) store.Get("key");
            return [.. store.TakeLoggedReads(now: 0).Select(read => read.Usage.Frequency)];
        }
    }

    [Fact]
    public void The_read_log_lags_by_at_most_an_eighth_of_the_time_to_idle()
    {
        using EntryStore store = CreateStore();
        store.Put("key", "value", Idle);
        long reportedExpiration = Idle.TimeToIdle;
        int reports = 0;

        for (long now = 10; now <= 80_000; now += 10)
        {
            store.Get("key", now).ShouldNotBeNull();
            foreach (LoggedRead read in store.TakeLoggedReads(now))
            {
                reportedExpiration = now + read.Usage.IdleRemaining;
                reports++;
            }

            (now + Idle.TimeToIdle - reportedExpiration).ShouldBeInRange(0, Idle.TimeToIdle / 8);
        }

        reports.ShouldBeLessThan(170);
    }

    [Fact]
    public void The_read_log_stays_bounded_under_a_flood_of_reads()
    {
        using EntryStore store = CreateStore(budgetBytes: 32 << 20);
        for (int i = 0; i < 100_000; i++) store.Put($"key{i}", "", Idle);
        for (int i = 0; i < 100_000; i++) store.Get($"key{i}", now: 4_000);

        int taken = 0;
        while (store.TakeLoggedReads(now: 4_000).Count is > 0 and var count) taken += count;

        taken.ShouldBe(ReadLog.MaxHits + ReadLog.MaxIdleRestarts);
    }

    [Fact]
    public void MergeUsage_extends_idle_time_only_for_the_same_version_and_up_to_the_limit()
    {
        using EntryStore store = CreateStore();
        store.Put("key", "value", Idle with { Version = 5, IdleRemaining = 2_000 });

        Merge(version: 6, idleRemaining: 7_000).ShouldBe((false, 2_000));
        Merge(version: 4, idleRemaining: 7_000).ShouldBe((true, 2_000));
        Merge(version: 5, idleRemaining: 1_000).ShouldBe((true, 2_000));
        Merge(version: 5, idleRemaining: long.MaxValue).ShouldBe((true, 8_000));
        store.TakeLoggedReads(now: 0).ShouldBeEmpty();

        (bool IsFound, long IdleRemaining) Merge(ulong version, long idleRemaining) => (
            store.MergeUsage(Key, version, new EntryUsage(AccessFrequency.Once, idleRemaining), now: 0),
            store.GetUsage(Key, now: 0)!.Value.IdleRemaining);
    }

    [Theory]
    [MemberData(nameof(Policies))]
    public void Entries_imported_as_frequently_read_survive_a_flood_of_unread_imports(EvictionPolicyKind policy)
    {
        using EntryStore store = CreateStore(policy);
        string value = new('x', 1_000);
        for (int i = 0; i < 2_000; i++) store.Put($"local{i}", value);

        for (int i = 0; i < 5_000; i++)
        {
            AccessFrequency frequency = i % 50 == 0 ? AccessFrequency.Repeatedly : AccessFrequency.Never;
            store.Put($"copy{i}", value, new WriteOptions(Version: 1) { Frequency = frequency });
        }

        Enumerable.Range(0, 100).ShouldAllBe(i => store.Get($"copy{i * 50}", 0) != null);
        store.CheckConsistency().ShouldBeEmpty();
    }

    private static EntryStore CreateStore(
        EvictionPolicyKind policy = EvictionPolicyKind.WTinyLfu, long budgetBytes = 1 << 20)
    {
        var store = new EntryStore(new StoreOptions { BudgetBytes = budgetBytes, Eviction = policy });
        store.SetReadLogging(isEnabled: true);
        return store;
    }
}

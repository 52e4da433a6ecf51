using Pinyon.Store.Tests.Kit;

namespace Pinyon.Store.Tests.Expiration;

/// <summary>Tests that expired entries make room before live ones, even if the periodic removal lags.</summary>
public sealed class ExpiredSpaceTests
{
    private const long BudgetBytes = 8 << 20;
    private const long ExpiresAt = 60_000;

    private readonly SharedBudget _budget = new(BudgetBytes, reservedBytes: 0, [1, 1]);

    public static TheoryData<EvictionPolicyKind> Policies => [.. Enum.GetValues<EvictionPolicyKind>()];

    [Theory]
    [MemberData(nameof(Policies))]
    public void A_write_reclaims_expired_entries_instead_of_evicting_live_entries(EvictionPolicyKind policy)
    {
        using var store = new EntryStore(new StoreOptions { BudgetBytes = BudgetBytes, Eviction = policy });
        Fill(store, "old", percent: 20);
        Fill(store, "expiring", percent: 60, ExpiresAt);

        Fill(store, "new", percent: 60, now: ExpiresAt);

        store.Statistics.Evicted.ShouldBe(0);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Stores_that_share_a_budget_reclaim_expired_entries_instead_of_evicting(bool writesToBorrower)
    {
        using EntryStore lender = CreateStore();
        using EntryStore borrower = CreateStore();
        Fill(lender, "expiring", percent: 28, ExpiresAt);
        Fill(borrower, "old", percent: 57);
        lender.RemoveExpired(ExpiresAt, maxWork: 1);
        _budget.Tick();
        _budget.Tick();

        Fill(writesToBorrower ? borrower : lender, "new", percent: 25, now: ExpiresAt);

        (lender.Statistics.Evicted + borrower.Statistics.Evicted).ShouldBe(0);
    }

    private static void Fill(EntryStore store, string prefix, int percent, long expiresAt = 0, long now = 0)
    {
        string value = new('x', 200);
        long bytes = BudgetBytes * percent / 100;
        for (int i = 0; i < bytes / 260; i++) store.Put($"{prefix}{i}", value, new(1, ExpiresAt: expiresAt), now);
    }

    private EntryStore CreateStore() =>
        new(new StoreOptions { BudgetBytes = BudgetBytes / 2 }, _budget.AddShare(1), fraction: 1);
}

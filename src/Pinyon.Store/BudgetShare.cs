using Pinyon.Store.Budget;

namespace Pinyon.Store;

/// <summary>
/// A guaranteed part of a <see cref="SharedBudget"/>, which one or more stores use. Disposing the share raises the
/// guarantees of the remaining shares.
/// </summary>
/// <param name="budget">The budget that contains the share.</param>
/// <param name="weight">The size of the share relative to the other shares.</param>
/// <param name="accounts">The share's account in each of the budget's page pools.</param>
internal sealed class BudgetShare(SharedBudget budget, double weight, PoolAccount[] accounts) : IDisposable
{
    private volatile bool _isActive = true;

    /// <summary>
    /// Whether the share counts when the budget is divided. An inactive share is guaranteed nothing, and a write of a
    /// value to one of its stores activates it.
    /// </summary>
    public bool IsActive
    {
        get => _isActive;
        internal set => _isActive = value;
    }

    /// <summary>
    /// The memory that the share gets when all shares are full, in bytes, including its part of the budget's reserved
    /// bytes. It changes when shares are added, removed, activated or deactivated.
    /// </summary>
    public long GuaranteedBytes
    {
        get => Volatile.Read(ref field);
        internal set => Volatile.Write(ref field, value);
    }

    /// <summary>
    /// The value that <see cref="GuaranteedBytes"/> is expected to have once all planned shares have been added. Use it
    /// to size the share's stores.
    /// </summary>
    public long PlannedBytes { get; internal set; }

    /// <summary>
    /// The size from which the limits of the share's managed tables are derived: <see cref="GuaranteedBytes"/>, or
    /// <see cref="PlannedBytes"/> while the share is inactive.
    /// </summary>
    public long NominalBytes => IsActive ? GuaranteedBytes : PlannedBytes;

    /// <summary>The most memory that the share's unevictable entries may use, in bytes.</summary>
    public long MaxUnevictableBytes => UnevictableQuota.MaxBytes;

    internal UnevictableQuota UnevictableQuota { get; } = new(budget.UnevictableQuota);

    internal double Weight => weight;

    internal IReadOnlyList<PoolAccount> Accounts => accounts;

    /// <summary>Gives an inactive share its guarantee. The caller must not hold any shard's lock.</summary>
    public void Activate()
    {
        if (!IsActive) budget.SetActive(this, isActive: true);
    }

    /// <summary>Leaves the share's guarantee to the other shares until the share is activated again.</summary>
    public void Deactivate()
    {
        if (IsActive) budget.SetActive(this, isActive: false);
    }

    /// <inheritdoc cref="SharedBudget.RemoveInvalidatedEntries"/>
    internal bool RemoveInvalidatedEntries() => budget.RemoveInvalidatedEntries?.Invoke() ?? false;

    /// <inheritdoc cref="SharedBudget.WriteEvicted"/>
    internal void OnWriteEvicted(long writtenBytes) => budget.WriteEvicted?.Invoke(writtenBytes);

    public void Dispose() => budget.RemoveShare(this);
}

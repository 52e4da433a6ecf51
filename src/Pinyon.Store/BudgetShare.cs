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
    /// <summary>
    /// The memory that the share gets when all shares are full, in bytes, including its part of the budget's reserved
    /// bytes. It changes when shares are added or removed.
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

    internal double Weight => weight;

    internal IReadOnlyList<PoolAccount> Accounts => accounts;

    public void Dispose() => budget.RemoveShare(this);
}

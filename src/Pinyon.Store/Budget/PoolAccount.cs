namespace Pinyon.Store.Budget;

/// <summary>The pages that the shards of one <see cref="BudgetShare"/> together hold in one pool.</summary>
internal sealed class PoolAccount(PagePool pool) : PageHolder
{
    public PagePool Pool => pool;

    /// <summary>The account's shards. Guarded by the pool's lock.</summary>
    public List<PoolMember> Members { get; } = [];
}

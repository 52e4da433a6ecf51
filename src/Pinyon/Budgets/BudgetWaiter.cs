namespace Pinyon.Budgets;

/// <summary>A message that is queued until enough bytes of a <see cref="MemoryBudget"/> are free.</summary>
internal sealed class BudgetWaiter
{
    // Continuations run asynchronously, so that the thread that releases budget does not run the waiter's code.
    private readonly TaskCompletionSource _admitted = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public BudgetWaiter(long bytes)
    {
        Bytes = bytes;
        Node = new LinkedListNode<BudgetWaiter>(this);
    }

    public long Bytes { get; }

    /// <summary>This waiter's node in the linked list of <see cref="BudgetQueue"/>.</summary>
    public LinkedListNode<BudgetWaiter> Node { get; }

    public Task Admitted => _admitted.Task;

    public void Admit() => _admitted.SetResult();
}

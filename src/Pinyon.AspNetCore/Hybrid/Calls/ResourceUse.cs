namespace Pinyon.AspNetCore.Hybrid.Calls;

/// <summary>
/// A period in which a factory uses a resource, such as one query on a database context. It ends when it is disposed,
/// or when the factory returns. Until then, no <see cref="FactoryCaller"/> that lends the resource returns.
/// </summary>
internal sealed class ResourceUse : IDisposable
{
    private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>The callers from the user outwards, up to and including the owner.</summary>
    private readonly List<FactoryCaller> _callers = [];

    private CancellationTokenRegistration _cancellation;

    private ResourceUse(FactoryScope scope, object resource, FactoryCaller? owner)
    {
        Scope = scope;
        Resource = resource;
        for (FactoryCaller? caller = scope.Caller; caller is not null && Owner is null; caller = caller.Parent)
        {
            _callers.Add(caller);
            if (caller == owner) Owner = owner;
        }
    }

    /// <summary>The run of the factory that uses the resource.</summary>
    public FactoryScope Scope { get; }

    public object Resource { get; }

    /// <summary>The caller of the factory that uses the resource.</summary>
    public FactoryCaller User => _callers[0];

    /// <summary>The caller of the factory that has created the resource, or null if no enclosing factory has.</summary>
    public FactoryCaller? Owner { get; }

    /// <summary>The system timestamp at which the outermost of the enclosing calls began.</summary>
    public long FirstCalledAt => _callers[^1].CalledAt;

    public Task Ended => _ended.Task;

    private IEnumerable<FactoryCaller> Lenders => _callers.Where(caller => caller != Owner);

    /// <summary>Begins a use.</summary>
    /// <param name="scope">The run of a factory that has a caller.</param>
    /// <param name="resource">The resource.</param>
    /// <param name="owner">The caller of the factory that has created the resource, if a factory has.</param>
    /// <exception cref="OperationCanceledException">A caller that would lend the resource has left.</exception>
    public static ResourceUse Begin(FactoryScope scope, object resource, FactoryCaller? owner)
    {
        var use = new ResourceUse(scope, resource, owner);
        foreach (FactoryCaller caller in use._callers)
        {
            if (!caller.TryAdd(use)) throw use.Refuse(caller);
        }

        return use;
    }

    /// <summary>Records that the resource has an open transaction, which may belong to any of its lenders.</summary>
    /// <exception cref="OperationCanceledException">A caller does not lend its transaction.</exception>
    public void EnterTransaction()
    {
        foreach (FactoryCaller lender in Lenders)
        {
            if (!lender.TryLendTransaction()) throw Refuse(lender);
        }
    }

    /// <summary>Records that the commit of the resource's transaction is certain to throw.</summary>
    public void OnCommitPrevented()
    {
        foreach (FactoryCaller lender in Lenders) lender.OnCommitPrevented();
    }

    /// <summary>Sets the action that interrupts the use if its factory is revoked.</summary>
    public void CancelWith(Action cancel)
    {
        if (!Ended.IsCompleted) _cancellation = User.Revoked.Register(cancel);
    }

    /// <summary>Revokes the factories from the user's to that of the given caller.</summary>
    public void RevokeUpTo(FactoryCaller last)
    {
        // An outer factory is revoked first, so that it cannot store a result of the inner factory's failure.
        for (int i = _callers.IndexOf(last); i >= 0; i--) _callers[i].Revoke();
    }

    public void Dispose()
    {
        _cancellation.Dispose();
        foreach (FactoryCaller caller in _callers) caller.Remove(this);
        _ended.TrySetResult();
    }

    private OperationCanceledException Refuse(FactoryCaller lender)
    {
        Dispose();
        RevokeUpTo(lender);
        return new OperationCanceledException(
            $"The factory cannot use this {Resource.GetType().Name}, because the cache call that it belongs to no "
            + "longer lends it. Let the factory create its own.",
            User.Revoked);
    }
}

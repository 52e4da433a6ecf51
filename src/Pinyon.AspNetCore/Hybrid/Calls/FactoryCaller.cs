using System.Data.Common;
using System.Transactions;
using Pinyon.Context;

namespace Pinyon.AspNetCore.Hybrid.Calls;

/// <summary>
/// The cache call whose factory runs. It lends its resources, such as its request's database context, to the factory
/// until the call returns. This class is thread-safe.
/// </summary>
/// <remarks>
/// A factory can outlive its call, and a pooled resource may serve another request by then. So each use of a resource
/// is a <see cref="ResourceUse"/>, which registers with the factory's caller and with the callers of the enclosing
/// factories, up to the factory that has created the resource. A caller that leaves ends the running uses, and refuses
/// later ones. Both revoke the factory: it is cancelled, and its result is discarded.
/// </remarks>
/// <param name="calledAt">The system timestamp at which the call began.</param>
#pragma warning disable CA1001 // The token source has no timer, so it does not need to be disposed.
internal sealed class FactoryCaller(long calledAt)
#pragma warning restore CA1001
{
    private readonly CancellationTokenSource _revoked = new();
    private readonly OrderedLock _lock = new();
    private readonly List<ResourceUse> _uses = [];
    private volatile bool _hasLeft;
    private volatile bool _lendsTransaction;
    private volatile bool _isCommitPrevented;

    /// <summary>The caller that all keys of the current batch call share.</summary>
    public static AsyncLocal<FactoryCaller?> OfBatch { get; } = new();

    public long CalledAt => calledAt;

    /// <summary>The caller of the factory that has made this call, or null if no factory has made it.</summary>
    public FactoryCaller? Parent { get; } = FactoryScope.CurrentCaller;

    /// <summary>The load that has made this call, or the call of an enclosing factory. It may have ended.</summary>
    public GuardedLoad? Load { get; } = GuardedLoad.Running ?? FactoryScope.CurrentCaller?.Load;

    /// <summary>The transaction of the <see cref="TransactionScope"/> around the call, or null.</summary>
    public Transaction? AmbientTransaction { get; } = FindAmbientTransaction();

    /// <summary>Whether the factory may use the caller's transaction. If not, an attempt revokes the factory.</summary>
    public bool MayLendTransaction { get; init; } = true;

    /// <summary>Whether the factory has used the caller's transaction, which a cancelled command would abort.</summary>
    public bool LendsTransaction => _lendsTransaction;

    /// <summary>Whether this call, or the call of an enclosing factory, has returned.</summary>
    public bool HasLeft => _hasLeft || Parent?.HasLeft is true;

    /// <summary>Is cancelled when the factory has lost a resource that it needed.</summary>
    public CancellationToken Revoked => _revoked.Token;

    /// <summary>Returns whether this is the given caller, or runs inside of its factory.</summary>
    public bool IsWithin(FactoryCaller other) => this == other || Parent?.IsWithin(other) is true;

    /// <summary>Returns whether the innermost factory of this caller is using a resource.</summary>
    public bool IsUsing(object resource)
    {
        using (_lock.Enter())
        {
            foreach (ResourceUse use in _uses)
            {
                if (use.Resource == resource && use.User == this) return true;
            }

            return false;
        }
    }

    /// <summary>Registers a use. Returns false if it needs this caller, and this caller has left.</summary>
    public bool TryAdd(ResourceUse use)
    {
        using (_lock.Enter())
        {
            if (_hasLeft && use.Owner != this) return false;
            _uses.Add(use);
            return true;
        }
    }

    public void Remove(ResourceUse use)
    {
        using (_lock.Enter()) _uses.Remove(use);
    }

    /// <summary>Records that the factory uses the caller's transaction. Returns false if it must not.</summary>
    public bool TryLendTransaction() => _lendsTransaction = MayLendTransaction;

    /// <summary>Records that the commit of the caller's transaction is certain to throw.</summary>
    public void OnCommitPrevented() => _isCommitPrevented = true;

    /// <summary>Returns whether a failure of the factory may have aborted the caller's transaction.</summary>
    /// <remarks>
    /// Fail-safe must not hide such a failure. PostgreSQL answers the commit of an aborted transaction with a rollback,
    /// and reports no error. So does MySQL after a deadlock, whose victim is rarely a query outside a transaction.
    /// </remarks>
    public bool MustSee(Exception failure)
    {
        if (_isCommitPrevented) return false;
        if (!_lendsTransaction && AmbientTransaction is null) return IsCausedBy(failure, IsMySqlDeadlock);

        // The load does not wait for the error of a command that it has cancelled.
        if (_lendsTransaction && failure is OperationCanceledException or TimeoutException) return true;
        return IsCausedBy(failure, static _ => true);
    }

    /// <summary>Refuses further uses of the caller's resources, and cancels and awaits the running ones.</summary>
    public Task LeaveAsync()
    {
        using (_lock.Enter()) _hasLeft = true;
        return RecallAsync(static (use, caller) => use.Owner != caller, this);
    }

    /// <summary>Cancels and awaits the running uses of one resource.</summary>
    public Task RecallAsync(object resource) => RecallAsync(static (use, other) => use.Resource == other, resource);

    /// <summary>Ends the uses that a factory has not ended itself before it returned.</summary>
    public void EndUses(FactoryScope scope)
    {
        foreach (ResourceUse use in Find(static (use, other) => use.Scope == other, scope)) use.Dispose();
    }

    /// <summary>Throws if <see cref="LeaveAsync"/> may have cancelled a command in the caller's transaction.</summary>
    /// <exception cref="TimeoutException">The transaction may be aborted.</exception>
    public void ThrowIfTransactionInterrupted()
    {
        if (_lendsTransaction && _revoked.IsCancellationRequested)
        {
            throw new TimeoutException("The factory was cancelled while it used its caller's transaction.");
        }
    }

    /// <summary>Revokes the enclosing factories and this one, as far as their callers have left.</summary>
    public void RevokeIfLeft()
    {
        Parent?.RevokeIfLeft();
        if (HasLeft) Revoke();
    }

    public void Revoke()
    {
        try
        {
            _revoked.Cancel();
        }
        catch (AggregateException)
        {
            // A driver could not cancel its command, which then ends by itself.
        }
    }

    private static bool IsCausedBy(Exception? failure, Func<DbException, bool> matches) => failure switch
    {
        null => false,
        DbException error when matches(error) => true,
        AggregateException all => all.InnerExceptions.Any(each => IsCausedBy(each, matches)),
        _ => IsCausedBy(failure.InnerException, matches),
    };

    // Both MySql.Data and MySqlConnector store the server's error number under this key.
    private static bool IsMySqlDeadlock(DbException error) => error.Data["Server Error Code"] is 1213;

    private static Transaction? FindAmbientTransaction()
    {
        try
        {
            return Transaction.Current;
        }
        catch (InvalidOperationException)
        {
            return null; // The scope is complete, so no command can join its transaction.
        }
    }

    private Task RecallAsync(Func<ResourceUse, object, bool> isRecalled, object argument)
    {
        ResourceUse[] uses = Find(isRecalled, argument);
        foreach (ResourceUse use in uses) use.RevokeUpTo(this);
        return Task.WhenAll(Array.ConvertAll(uses, static use => use.Ended));
    }

    private ResourceUse[] Find(Func<ResourceUse, object, bool> matches, object argument)
    {
        using (_lock.Enter()) return _uses.Count == 0 ? [] : [.. _uses.Where(use => matches(use, argument))];
    }
}

using System.Diagnostics.CodeAnalysis;

namespace Pinyon.Store.Locks;

/// <summary>
/// A reentrant lock with a <see cref="LockRank"/>, which the tests check whenever a thread waits for it. Use it as
/// <c>using (_lock.Enter())</c>.
/// </summary>
/// <remarks>
/// A lock guards data only: start no I/O and run no caller's code while you hold one. This type is a struct, so that
/// it costs no more than a <see cref="Lock"/>, and so that the compiler refuses it in a <c>lock</c> statement.
/// </remarks>
/// <param name="rank">The lock's position in the order of all locks.</param>
[SuppressMessage("ApiDesign", "RS0030", Justification = "This type replaces the banned constructor.")]
internal readonly struct OrderedLock(LockRank rank)
{
    /// <summary>Justifies returning a task from a lock's scope, which an analyzer takes for a mistake.</summary>
    public const string TaskOutlivesLock = "The scope only holds a lock, which the task does not need.";

    private readonly Lock _lock = new();

    /// <summary>Creates a lock under which no other lock is taken.</summary>
    public OrderedLock()
        : this(LockRank.Leaf)
    {
    }

    public bool IsHeldByCurrentThread => _lock.IsHeldByCurrentThread;

    /// <summary>Waits for the lock. Dispose the result, or call <see cref="Exit"/>.</summary>
    public Lock.Scope Enter()
    {
        if (LockOrder.IsChecked) LockOrder.OnEntering(_lock, rank, mayWait: true);
        return _lock.EnterScope();
    }

    /// <summary>Takes the lock if it is free within a timeout. A bounded wait is allowed in any order.</summary>
    public bool TryEnter(int millisecondsTimeout = 0)
    {
        if (LockOrder.IsChecked) LockOrder.OnEntering(_lock, rank, mayWait: false);
        return _lock.TryEnter(millisecondsTimeout);
    }

    public void Exit() => _lock.Exit();
}

using Pinyon.Transactions;

namespace Pinyon.FrontEnds;

/// <summary>A serializable series of procedure calls at any owners, made through <see cref="GroupApi"/>.</summary>
/// <remarks>Implemented by <see cref="TransactionCoordinator"/>.</remarks>
internal interface ITransaction
{
    TransactionMode Mode { get; }

    /// <summary>Called before a restart that will wait for a lock, so that the caller can release resources.</summary>
    Action? OnConflict { get; set; }

    /// <summary>
    /// Aborts an optimistic transaction, and stops its running calls. The other modes ignore it. Set it before
    /// <see cref="RunAsync"/>.
    /// </summary>
    CancellationToken CancellationToken { get; set; }

    /// <summary>Runs <paramref name="body"/> until an attempt commits, or the body returns false to abort.</summary>
    /// <exception cref="CacheException">
    /// The transaction failed. It has written nothing, unless the failure is <see cref="CacheFailure.OutcomeUnknown"/>.
    /// </exception>
    /// <exception cref="OperationCanceledException"><see cref="CancellationToken"/> has aborted it.</exception>
    ValueTask RunAsync(Func<ValueTask<bool>> body);

    /// <summary>
    /// Waits for a resource other than a lock. Its holder may be waiting for this transaction's locks, so they are
    /// released first, and the transaction then restarts. The caller must retain the resource for the next attempt.
    /// </summary>
    ValueTask WaitForResourceAsync(ValueTask wait);

    /// <summary>The effects of the current attempt that others must not see before its commit.</summary>
    DeferredEffects Effects { get; }

    /// <inheritdoc cref="TransactionAttempt.ThrowIfAborted"/>
    void ThrowIfAborted();
}

/// <summary>How a distributed transaction is isolated. The numbers are sent between members.</summary>
internal enum TransactionMode : byte
{
    /// <summary>The owners lock the keys and buffer the writes until the commit. The transaction can restart.</summary>
    Locking,

    /// <summary>
    /// The transaction only reads and takes no locks, so it delays nobody. It restarts if a key changes before its end.
    /// </summary>
    Optimistic,

    /// <summary>The transaction only reads, and shares its locks with other such transactions.</summary>
    Shared,
}

/// <summary>
/// Ends one attempt of a distributed transaction. Only <see cref="TransactionCoordinator"/> may catch it.
/// </summary>
/// <param name="failure">The failure of a call, or null if the attempt has merely lost a conflict.</param>
internal sealed class TransactionAbortedException(CacheException? failure = null)
    : Exception("The transaction has lost its locks.", failure)
{
    public CacheException? Failure => InnerException as CacheException;

    /// <summary>Whether another attempt would fail in the same way.</summary>
    public bool IsFinal { get; init; }
}

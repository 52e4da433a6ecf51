using Pinyon.Transactions;

namespace Pinyon.FrontEnds;

/// <summary>A serializable series of procedure calls at any owners, made through <see cref="GroupApi"/>.</summary>
/// <remarks>Implemented by <see cref="TransactionCoordinator"/>.</remarks>
internal interface ITransaction
{
    TransactionMode Mode { get; }

    /// <summary>Whether a transaction that outgrows an owner's memory becomes irrevocable instead of failing.</summary>
    bool MayBecomeIrrevocable { get; set; }

    /// <summary>Whether the keys of the next calls stay locked even after <see cref="PublishWrites"/>.</summary>
    bool KeepsLocks { get; set; }

    /// <summary>Whether the current attempt has made a call that can write.</summary>
    bool HasWritten { get; set; }

    /// <summary>Called before a restart that will wait for a lock, so that the caller can release resources.</summary>
    Action? OnConflict { get; set; }

    /// <summary>
    /// Aborts an optimistic transaction, and stops its running calls. The other modes ignore it. Set it before
    /// <see cref="RunAsync"/>.
    /// </summary>
    CancellationToken CancellationToken { get; set; }

    bool IsIrrevocable { get; }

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

    /// <summary>Runs an effect, such as a publication, as soon as the preceding writes are visible.</summary>
    Task DeferAsync(Func<Task> effect);

    /// <summary>Restarts a locking transaction as an irrevocable one. Does nothing in the other modes.</summary>
    void EnsureIrrevocable();

    /// <summary>
    /// Makes a transaction that has too many keys irrevocable, lets others read its writes, and releases the locks of
    /// the calls that were made without <see cref="KeepsLocks"/>.
    /// </summary>
    void PublishWrites();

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

    /// <summary>
    /// Each write is applied at once, so the transaction needs no buffer, and cannot restart. A cluster has one such
    /// transaction at a time, which wins every conflict.
    /// </summary>
    Irrevocable,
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

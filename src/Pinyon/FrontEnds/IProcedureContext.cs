using Pinyon.Messages;
using Pinyon.Procedures;
using Pinyon.Store;

namespace Pinyon.FrontEnds;

/// <summary>Declares and locks the keys of a procedure that runs synchronously on this node.</summary>
/// <remarks>Implemented by <see cref="ProcedureContext"/>.</remarks>
internal interface IProcedureContext : IProcedureView, IDisposable
{
    /// <summary>Whether the store can refuse a write because it may not evict other entries.</summary>
    bool CanRunOutOfMemory { get; }

    /// <inheritdoc cref="PeerProcedure.MaxCopiedBytes"/>
    int MaxCopiedBytes { get; set; }

    /// <summary>The length that <see cref="IProcedureView.MayCopy"/> has refused, or 0.</summary>
    int RefusedBytes { get; }

    /// <summary>Declares a key that the procedure may use, and copies its bytes.</summary>
    void Declare(EntryKey key);

    /// <inheritdoc cref="Declare(EntryKey)"/>
    void Declare(ReadOnlySpan<byte> key) => Declare(new EntryKey(key));

    /// <summary>Declares a key that the procedure may use, without copying its bytes.</summary>
    void Declare(in CacheKey key);

    /// <summary>Prefetches the entries of the declared keys into the CPU cache.</summary>
    void Prefetch();

    /// <summary>Creates a small write buffer, which can be attached to this context and to later ones.</summary>
    IWriteBuffer CreateReusableBuffer();

    /// <summary>Locks the declared keys, if the procedure can complete on this node without waiting.</summary>
    /// <returns>
    /// False if another member owns a key, or a replica or a near cache must be awaited. Route the procedure instead,
    /// and do the same if it throws a <see cref="WorkInterruptedException"/>.
    /// </returns>
    bool TryBegin();

    /// <summary>Lets an open procedure that has not written yet use a key that it may not have declared.</summary>
    /// <returns>False if the key has another owner or needs a wait. The procedure must then write nothing.</returns>
    bool TryUse(ReadOnlySpan<byte> key);
}

/// <summary>A view that holds writes back, so that either all of them are applied or none.</summary>
/// <remarks>Implemented by <see cref="BufferedView"/>.</remarks>
internal interface IWriteBuffer : IProcedureView, IDisposable
{
    /// <summary>Sets the view of the store for the next procedure.</summary>
    void Attach(IProcedureView store);

    /// <summary>Empties a view that has no shared budget, so that another procedure can use it.</summary>
    void Clear();

    /// <summary>Runs an action, such as a notification about a key, after the commit.</summary>
    void Defer(ReadOnlySpan<byte> key, Action<byte[]> action);

    /// <summary>Applies the writes to the attached view.</summary>
    /// <returns>False if the store lacks the memory for them. Nothing has then been written.</returns>
    /// <exception cref="CacheException">The store has refused a write despite the reservation.</exception>
    bool TryCommitAtOnce();
}

/// <summary>
/// Ends a procedure whose <see cref="BufferedView"/> has exhausted its memory, or that needs a transaction for another
/// reason. The procedure has written nothing.
/// </summary>
internal sealed class WriteBufferFullException() : Exception("The procedure's writes do not fit in its buffer.")
{
    /// <summary>Returns the error for a transaction whose writes cannot be buffered either.</summary>
    public static CacheException CreateError() => new(
        CacheFailure.TooLarge,
        "The writes are too large for the memory of a key's owner. Nothing was written. Write less at a time.");
}

using Pinyon.Transactions;

namespace Pinyon.FrontEnds;

/// <summary>
/// A transaction that runs at the single owner of a group, and has locked all its keys. Its writes are buffered, and
/// are committed when its <see cref="GroupProcedure"/> returns. Use it from one thread at a time.
/// </summary>
/// <remarks>Implemented by <see cref="GroupTransaction"/>.</remarks>
internal interface IGroupTransaction : IUncommittedKeys
{
    string GroupName { get; }

    /// <summary>The effects that others must not see before the commit.</summary>
    DeferredEffects Effects { get; }

    /// <summary>Runs a command on some keys: inline, and again on a worker if it exceeds a time slice.</summary>
    /// <param name="keys">The keys that the command may use.</param>
    /// <param name="command">Uses the keys. It must be repeatable until its first write.</param>
    /// <param name="deadline">The time at which a slow command is stopped.</param>
    /// <exception cref="CacheException">The command was too slow, or the buffer is full. Roll back.</exception>
    ValueTask RunAsync(CacheKey[] keys, Action<IProcedureView> command, Deadline deadline);

    /// <summary>Removes all keys of the group.</summary>
    /// <param name="clearAllMembers">Clears the group in the whole cluster. The commit calls it.</param>
    void Clear(Func<ValueTask> clearAllMembers);

    /// <summary>Lets the transaction end without any write or effect.</summary>
    void Rollback();

    /// <summary>Ends the procedure if a migration or a clear has overtaken it. It is then run again.</summary>
    /// <exception cref="TransactionAbortedException">The procedure must end.</exception>
    void ThrowIfAborted();
}

/// <summary>The keys that a transaction has written so far, with which it can correct a list of stored keys.</summary>
internal interface IUncommittedKeys
{
    /// <summary>Whether the transaction has removed all stored keys.</summary>
    bool IsCleared { get; }

    IEnumerable<UncommittedKey> WrittenKeys { get; }

    /// <summary>Returns the state of a key, or null if the transaction has not written the key.</summary>
    UncommittedKey? FindWritten(ReadOnlyMemory<byte> key);
}

/// <summary>The state of a key that a transaction has written.</summary>
/// <param name="Key">The key.</param>
/// <param name="IsStored">Whether the store has an entry for the key, apart from the transaction.</param>
/// <param name="Type">The type of the entry that the commit will store, or null for a removal.</param>
internal readonly record struct UncommittedKey(CacheKey Key, bool IsStored, EntryType? Type);

/// <summary>
/// Code that a front end has registered to run at the single owner of a group. Unlike a <see cref="Procedure"/>, it can
/// use any key and can wait, because it blocks the whole group.
/// </summary>
/// <returns>The result for the caller.</returns>
internal delegate ValueTask<ReadOnlyMemory<byte>> GroupProcedure(
    IGroupTransaction transaction, ReadOnlyMemory<byte> argument);

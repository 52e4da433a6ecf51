using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Operations;
using Pinyon.Procedures;
using Pinyon.Requests;

namespace Pinyon.Transactions;

/// <summary>
/// Runs one attempt of a <see cref="GroupProcedure"/> at the single owner of a group. It takes one local lock for all
/// keys, so it needs no coordinator, lease or message, and never conflicts with another transaction.
/// </summary>
internal sealed class GroupTransaction : IUncommittedKeys, IDisposable
{
    /// <summary>The memory of an entry in <see cref="_seenVersions"/>, in bytes.</summary>
    private const int BytesPerSeenKey = 64;

    /// <summary>The multiple of the budget that a transaction may use, because it cannot wait for memory.</summary>
    private const int OverdraftFactor = 2;

    private readonly InvalidationWatermarks _watermarks;
    private readonly ProcedureRunner _procedures;
    private readonly NodeContext _node;
    private readonly LockHolder _holder;
    private readonly BufferedView _buffer;

    /// <summary>Keeps the group from migrating until the transaction has noticed that it must end.</summary>
    private readonly WriteSequence _admission;

    /// <summary>The stored version of each used key, by its hash, or 0 if the key was missing.</summary>
    private readonly Dictionary<ulong, ulong> _seenVersions = [];

    /// <summary>The hashes of the keys that were set before a clear. Those who watch them must notice that.</summary>
    private readonly List<ulong> _clearedKeys = [];

    /// <summary>The version of all writes. A later clear therefore removes either all of them or none.</summary>
    private ulong _version;

    private ulong _clearedUpTo;
    private Func<ValueTask>? _clearAllMembers;
    private long _heapBytes;
    private bool _isRolledBack;

    /// <summary>Whether memory was refused that the transaction would have got alone.</summary>
    private bool _isCrowdedOut;

    public GroupTransaction(ProcedureRunner procedures, InvalidationWatermarks watermarks, NodeContext node)
    {
        _watermarks = watermarks;
        _procedures = procedures;
        _node = node;
        ulong timestamp = node.Clock.Next();
        _holder = new LockHolder(timestamp, transactionId: timestamp) { LocksGroup = true, BlocksReads = true };
        _buffer = new BufferedView(_procedures.BufferBudget, TryReserveHeap);
        _admission = _procedures.BeginWrite();
    }

    public string GroupName => _procedures.GroupName;

    /// <summary>The effects that others must not see before the commit.</summary>
    public DeferredEffects Effects { get; } = new();

    /// <inheritdoc/>
    public bool IsCleared => _clearAllMembers is not null;

    /// <inheritdoc/>
    public IEnumerable<UncommittedKey> WrittenKeys => _buffer.Writes.Select(Describe);

    /// <summary>Runs the procedure of a request's only item.</summary>
    /// <exception cref="TransactionAbortedException">The procedure has had no effect, and must run again.</exception>
    public async ValueTask<PeerResult> RunAsync(PeerRequest request, GroupProcedure procedure, Deadline lockDeadline)
    {
        PeerItem item = request.Items[0];

        // 1. Lock the group, and wait for the writes that have already passed the check for locks.
        if (!await _procedures.TransactionLocks.TryLockAsync(_holder, keys: [], lockDeadline, mustStop: null))
        {
            return new PeerResult(PeerStatus.Locked);
        }

        if (!_admission.TryAdmit([item.Key], out _)) throw new TransactionAbortedException();
        if (_procedures.FindWriteRefusal(request, item) is { } refusal) return refusal;
        KeyLockTable stripes = _procedures.Entries.Reader.KeyLocks;
        _holder.EntryTime = stripes.Enter(KeyLockTable.AllStripes);
        _clearedUpTo = _watermarks.Group;
        _version = _node.Clock.Next();
        stripes.Exit(KeyLockTable.AllStripes);
        if (_version > request.Header.NotAfter) return WriteRules.DeadlineExceeded(_version);

        // 2. Run the procedure, whose writes are buffered.
        ReadOnlyMemory<byte> result = await procedure(this, item.Value);
        ThrowIfAborted();
        if (result.Length > item.Procedure!.MaxCopiedBytes)
        {
            return new PeerResult(PeerStatus.NeedsMemory) { Detail = new ProcedureSize(result.Length) };
        }

        // 3. Commit.
        PeerStatus status = _isRolledBack ? PeerStatus.Executed : await CommitAsync(request);
        return status is PeerStatus.Executed ? new PeerResult(status, result) : new PeerResult(status);
    }

    /// <summary>Runs a command on some keys: inline, and again on a worker if it exceeds a time slice.</summary>
    /// <param name="keys">The keys that the command may use.</param>
    /// <param name="command">Uses the keys. It must be repeatable until its first write.</param>
    /// <param name="deadline">The time at which a slow command is stopped.</param>
    /// <exception cref="CacheException">The command was too slow, or the buffer is full. Roll back.</exception>
    public async ValueTask RunAsync(CacheKey[] keys, Action<IProcedureView> command, Deadline deadline)
    {
        PeerResult result = await _procedures.RunAtAsync(_holder, keys, sequence: null, Run, deadline, default);
        if (result.Status is PeerStatus.Conflict) throw new TransactionAbortedException();
        if (result.Status is PeerStatus.TookTooLong) throw ItemOutcome.CreateTookTooLongError();
        if (result.Status is not PeerStatus.TooLarge) return;
        throw _isCrowdedOut
            ? new CacheException(CacheFailure.Busy, "Other transactions use the owner's memory. Nothing was written.")
            : WriteBufferFullException.CreateError();

        PeerResult Run(ProcedureContext store)
        {
            try
            {
                _buffer.Attach(store);
                command(_buffer);
                return new PeerResult(AreUnchanged(store, keys) ? PeerStatus.Executed : PeerStatus.Conflict);
            }
            catch (WriteBufferFullException)
            {
                return new PeerResult(PeerStatus.TooLarge);
            }
        }
    }

    /// <inheritdoc/>
    public UncommittedKey? FindWritten(ReadOnlyMemory<byte> key) =>
        _buffer.Find(key.Span) is { } write ? Describe(write) : null;

    /// <summary>Removes all keys of the group.</summary>
    /// <param name="clearAllMembers">Clears the group in the whole cluster. The commit calls it.</param>
    public void Clear(Func<ValueTask> clearAllMembers)
    {
        _clearAllMembers = clearAllMembers;
        _clearedKeys.AddRange(_buffer.Writes.Where(write => write.WasSet).Select(write => write.Key.Hash));
        _buffer.HideStore();
    }

    /// <summary>Lets the transaction end without any write or effect.</summary>
    public void Rollback() => _isRolledBack = true;

    /// <summary>Ends the procedure if a migration or a clear has overtaken it. It is then run again.</summary>
    /// <exception cref="TransactionAbortedException">The procedure must end.</exception>
    public void ThrowIfAborted()
    {
        if (_admission.HasLostSlot || _watermarks.Group != _clearedUpTo) throw new TransactionAbortedException();
    }

    public void Dispose()
    {
        _procedures.TransactionLocks.Release(_holder);
        _admission.Dispose();
        _procedures.BufferBudget.Release(_heapBytes);
    }

    private static UncommittedKey Describe(BufferedWrite write) =>
        new(write.Key, IsStored: write.Stored is not null, write.Entry?.Attributes.Type);

    // Takes the steps of a WriteSequence for the written keys.
    private async ValueTask<PeerStatus> CommitAsync(PeerRequest request)
    {
        CacheKey[] keys = [.. _buffer.Writes.Select(write => write.Key.WithSlot(_procedures.SlotMapping))];
        using WriteSequence sequence = _procedures.BeginWrite();
        if (!sequence.TryAdmit(keys, out _)) throw new TransactionAbortedException();
        await sequence.InvalidateAsync(request);
        CacheException? clearFailure = IsCleared ? await ClearAsync() : null;
        PeerStatus status = keys.Length == 0
            ? PeerStatus.Executed
            : (await _procedures.RunAtAsync(_holder, keys, sequence, ApplyIfUnchanged, deadline: null, default)).Status;
        if (status is PeerStatus.Conflict) throw new TransactionAbortedException();

        // The effects start under the lock, so that they keep the order of the commits. The next holder of the lock
        // need not wait for them, nor for the replicas.
        Task effects = status is PeerStatus.Executed ? Effects.RunAsync() : Task.CompletedTask;
        _procedures.TransactionLocks.Release(_holder);
        await Task.WhenAll(keys.Length > 0 ? sequence.ReplicateAsync().AsTask() : Task.CompletedTask, effects);
        if (clearFailure is null && (status is PeerStatus.Executed || !IsCleared)) return status;
        string detail = status is PeerStatus.Executed ? clearFailure!.Message : "The later writes ran out of memory.";
        throw new CacheException(CacheFailure.OutcomeUnknown, $"The outcome is partial after a clear. {detail}");

        PeerResult ApplyIfUnchanged(ProcedureContext store) =>
            AreUnchanged(store, keys) ? Apply(store) : new PeerResult(PeerStatus.Conflict);
    }

    // Returns the failure of another member. The entries are then gone here, so the later writes must still be applied.
    private async ValueTask<CacheException?> ClearAsync()
    {
        CacheException? failure = null;
        try
        {
            await _clearAllMembers!();
        }
        catch (CacheException exception) when (_watermarks.Group != _clearedUpTo)
        {
            failure = exception;
        }

        _clearedKeys.ForEach(_procedures.Entries.MissingKeys.Remove);
        _version = _node.Clock.Next();
        return failure;
    }

    // Evictions, loads, clears and removals by tag or prefix do not wait for the lock.
    private bool AreUnchanged(ProcedureContext store, CacheKey[] keys)
    {
        if (IsCleared) return true;
        if (_watermarks.Group != _clearedUpTo) return false;
        foreach (CacheKey key in keys)
        {
            ulong version = store.TryPeek(key.Bytes.Span, out EntryMetadata entry) ? entry.Version : 0;
            if (_seenVersions.TryAdd(key.Hash, version))
            {
                if (!TryReserveHeap(BytesPerSeenKey)) throw new WriteBufferFullException();
            }
            else if (_seenVersions[key.Hash] != version)
            {
                return false;
            }
        }

        return true;
    }

    private PeerResult Apply(ProcedureContext store)
    {
        // A large commit moves to a worker, where nothing interrupts it.
        if (store.Meter.IsInline) _buffer.AddCommitCost(store.Meter);
        store.Meter.Seal();
        store.Open(store.Now, _version);
        _buffer.Attach(store);
        return new PeerResult(_buffer.TryCommitAtOnce() ? PeerStatus.Executed : PeerStatus.OutOfMemory);
    }

    private bool TryReserveHeap(long bytes)
    {
        MemoryBudget budget = _procedures.BufferBudget;
        bool isReserved = budget.TryReserveUpTo(bytes, OverdraftFactor * budget.MaxBytes);
        if (isReserved) _heapBytes += bytes;
        else _isCrowdedOut = _heapBytes + bytes <= OverdraftFactor * budget.MaxBytes;
        return isReserved;
    }
}

/// <summary>
/// Code that a front end has registered to run at the single owner of a group. Unlike a <see cref="Procedure"/>, it can
/// use any key and can wait, because it blocks the whole group.
/// </summary>
/// <returns>The result for the caller.</returns>
internal delegate ValueTask<ReadOnlyMemory<byte>> GroupProcedure(
    GroupTransaction transaction, ReadOnlyMemory<byte> argument);

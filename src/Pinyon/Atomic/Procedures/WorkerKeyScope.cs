using Pinyon.Entries;

namespace Pinyon.Procedures;

/// <summary>
/// Gives a procedure on a worker what the stripes of the <see cref="KeyLockTable"/> give an inline procedure, without
/// blocking the other keys of those stripes. Use it on one thread.
/// </summary>
/// <remarks>
/// The procedure's keys are locked in the <c>TransactionLockTable</c>, which keeps clients away. The procedure holds a
/// stripe only from a write until it writes to another stripe or its command ends.
/// </remarks>
internal sealed class WorkerKeyScope : IDisposable
{
    private readonly EntryReader _reader;
    private readonly CacheKey[] _keys;
    private readonly ulong[] _versions;
    private readonly long _time;
    private ulong _heldMask;

    /// <summary>Stops the time for this thread at <paramref name="time"/>, and records the keys' versions.</summary>
    public WorkerKeyScope(EntryReader reader, CacheKey[] keys, long time)
    {
        _reader = reader;
        _keys = keys;
        _time = time;
        reader.KeyLocks.BeginOnWorker(time);

        // Wait for the writers that have passed the check for locked keys before these keys were locked.
        ulong mask = keys.Aggregate(0UL, static (all, key) => all | KeyLockTable.MaskOf(key));
        reader.KeyLocks.Enter(mask, time);
        reader.KeyLocks.Exit(mask);
        foreach (CacheKey key in keys) reader.Retain(key);
        _versions = Array.ConvertAll(keys, key => reader.Peek(key).VisibleVersion);
    }

    /// <summary>
    /// Repeats the procedure if an entry has been evicted, invalidated or loaded since it began, none of which waits
    /// for locks. The procedure might otherwise combine the states before and after that change.
    /// </summary>
    /// <exception cref="WorkInterruptedException">An entry has changed.</exception>
    public void ThrowIfChanged()
    {
        for (int i = 0; i < _keys.Length; i++)
        {
            if (_reader.Peek(_keys[i]).VisibleVersion != _versions[i]) throw new WorkInterruptedException();
        }
    }

    /// <summary>Takes the stripe of a key that is about to be written.</summary>
    public void LockForWrite(in CacheKey key)
    {
        ulong mask = KeyLockTable.MaskOf(key);
        if (mask == _heldMask) return;
        Unlock();
        _reader.KeyLocks.Enter(mask, _time);
        _heldMask = mask;
    }

    public void Unlock()
    {
        _reader.KeyLocks.Exit(_heldMask);
        _heldMask = 0;
    }

    public void Dispose()
    {
        Unlock();
        _reader.KeyLocks.EndOnWorker();
    }
}

using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Pinyon.Store.Entries;
using Pinyon.Store.Expiration;
using Pinyon.Store.Index;
using Pinyon.Store.Observation;

namespace Pinyon.Store.Shards;

/// <summary>Reads entries from a shard optimistically, without taking the shard's lock in the common case.</summary>
/// <param name="owner">
/// The shard's lock, which is taken only to update expiration, to drain the read buffer, or after repeated conflicts
/// with writers.
/// </param>
/// <param name="sequence">The sequence lock that detects writes during a read.</param>
/// <param name="hits">The buffer that records reads for the eviction policy.</param>
/// <param name="register">The shard's entries and the data structures that track them.</param>
internal sealed class ShardReader(Lock owner, ShardSequence sequence, HitRing hits, EntryRegister register)
{
    // A read finds the entry, copies the value, and then checks the sequence lock for a concurrent write. After a
    // conflict, the read retries. After this many attempts, it takes the shard's lock, copies the value to a temporary
    // buffer, and calls the sink after releasing the lock.
    private const int Tries = 8;
    private const int NeedsCare = EntryLayout.Long | EntryLayout.Idle | EntryLayout.Tombstone;

    private readonly EntryIndex _index = register.Index;
    private readonly EntryMemory _memory = register.Memory;

    /// <summary>
    /// Looks up a key and copies its value into <paramref name="sink"/>. No lock is held while the sink runs.
    /// </summary>
    public ReadStatus Read<TSink>(scoped ReadOnlySpan<byte> key, ulong hash, long now, ref TSink sink)
        where TSink : IEntrySink, allows ref struct
    {
        // Fast path for almost all reads: an unexpired entry in a single block, with no time to idle and no concurrent
        // write. All other cases fall back to ReadSlow.
        uint begun = sequence.Begin();
        uint entry = _index.Find(key, hash);
        if (entry == 0) return ReadWithCare(key, hash, now, ref sink);

        EntryShape shape = _memory.Shape(entry);
        if (shape.Has(NeedsCare)) return ReadWithCare(key, hash, now, ref sink);
        EntryInfo info = _memory.Info(entry, shape);
        bool isOver = info.ExpiresAt != 0 && info.ExpiresAt <= now;
        if (isOver || !IsTrue(begun)) return ReadWithCare(key, hash, now, ref sink);

        Span<byte> target = Fit<TSink>(sink.Reserve(in info), info.Length);
        _memory.CopyShortValue(entry, shape, target);
        if (!IsTrue(begun)) return ReadAgain(key, hash, now, ref sink, target, info);
        sink.Commit(in info);
        if (hits.Hit(entry, hash)) TellPolicy(now);
        return ReadStatus.Found;
    }

    private bool IsTrue(uint begun) => (begun & 1) == 0 && sequence.IsStill(begun);

    // Trims the sink's buffer to the value's length. Throws if the buffer is too short, unless it is empty or the sink
    // allows truncation.
    private static Span<byte> Fit<TSink>(Span<byte> place, long length)
        where TSink : IEntrySink, allows ref struct =>
        place.IsEmpty || (TSink.TakesFirstBytes && place.Length < length) ? place : place[..(int)length];

    [MethodImpl(MethodImplOptions.NoInlining)]
    private ReadStatus ReadWithCare<TSink>(
        scoped ReadOnlySpan<byte> key, ulong hash, long now, ref TSink sink)
        where TSink : IEntrySink, allows ref struct
    {
        EntryInfo nothing = default;
        return ReadWithCare(new(key, hash), now, ref sink, [], in nothing, isTold: false);
    }

    // Retries a read whose fast path conflicted with a write. The EntryInfo is passed by value, because taking its
    // address would force the fast path to keep it in memory instead of in registers.
    [MethodImpl(MethodImplOptions.NoInlining)]
    private ReadStatus ReadAgain<TSink>(
        scoped ReadOnlySpan<byte> key, ulong hash, long now, ref TSink sink, scoped Span<byte> target, EntryInfo known)
        where TSink : IEntrySink, allows ref struct =>
        ReadWithCare(new(key, hash), now, ref sink, target, in known, isTold: true);

    /// <summary>
    /// Reads any kind of entry, retrying after conflicts with writers, and finally falls back to reading under the
    /// shard's lock.
    /// </summary>
    /// <param name="key">The key to look up.</param>
    /// <param name="now">The current time on the caller's clock, in milliseconds.</param>
    /// <param name="sink">Receives the value.</param>
    /// <param name="target">The buffer that the sink returned in an earlier attempt, if any.</param>
    /// <param name="known">The metadata that was passed to the sink when it returned <paramref name="target"/>.</param>
    /// <param name="isTold">
    /// Whether an earlier attempt has called <see cref="IEntrySink.Reserve"/>, so that <paramref name="target"/> and
    /// <paramref name="known"/> are valid.
    /// </param>
    [MethodImpl(MethodImplOptions.NoInlining)]
    private ReadStatus ReadWithCare<TSink>(
        scoped EntryKey key,
        long now,
        ref TSink sink,
        scoped Span<byte> target,
        in EntryInfo known,
        bool isTold)
        where TSink : IEntrySink, allows ref struct
    {
        EntryInfo told = known;
        for (int i = 0; i < Tries; i++)
        {
            // 1. Find the entry and read its metadata. Retry if a write happened in the meantime.
            uint begun = sequence.Begin();
            uint entry = _index.Find(key.Bytes, key.Hash);
            if (entry == 0 || _memory.IsTombstone(entry))
            {
                if (!IsTrue(begun)) continue;
                if (hits.Miss(key.Hash)) TellPolicy(now);
                return ReadStatus.NotFound;
            }

            EntryShape shape = _memory.Shape(entry);
            EntryInfo info = _memory.Info(entry, shape);
            long endsAt = shape.Has(EntryLayout.Times) ? _memory.EndsAt(entry) : Expiry.Never;
            if (!IsTrue(begun)) continue;

            // 2. If the entry has expired or its time to idle must restart, take the lock to remove or update the
            //    entry, and then retry.
            if (endsAt <= now || (info.Idle != 0 && Expiry.Of(info.ExpiresAt, info.Idle, now) > endsAt))
            {
                TouchOrDrop(key, now);
                continue;
            }

            // 3. Get a buffer from the sink, unless an earlier attempt got one for the same metadata.
            if (!isTold || info != told)
            {
                target = Fit<TSink>(sink.Reserve(in info), info.Length);
                told = info;
                isTold = true;
            }

            // 4. Copy the value. Retry if a write has happened since step 1.
            if (!_memory.TryCopyValue(entry, in shape, target) || !IsTrue(begun)) continue;
            sink.Commit(in info);
            if (hits.Hit(entry, key.Hash)) TellPolicy(now);
            return ReadStatus.Found;
        }

        return ReadLocked(key, now, ref sink);
    }

    /// <summary>
    /// Applies the current thread's buffered reads to the eviction policy. Does nothing if another thread holds the
    /// shard's lock.
    /// </summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    private void TellPolicy(long now)
    {
        if (!owner.TryEnter()) return;
        try
        {
            if (!register.IsClosed) hits.TellOwn(register.Policy, register.HotKeys, _index, now);
        }
        finally
        {
            owner.Exit();
        }
    }

    private void TouchOrDrop(scoped EntryKey key, long now)
    {
        lock (owner)
        {
            uint entry = register.FindAlive(key, now);
            if (entry != 0) register.Touch(entry, now);
        }
    }

    /// <summary>
    /// Reads an entry under the shard's lock, after lock-free attempts have repeatedly conflicted with writers. The
    /// value is copied to a temporary buffer, so that the sink runs after the lock is released.
    /// </summary>
    [SuppressMessage("Reliability", "CA2000", Justification = "The array is returned to the pool below.")]
    private ReadStatus ReadLocked<TSink>(scoped EntryKey key, long now, ref TSink sink)
        where TSink : IEntrySink, allows ref struct
    {
        byte[] copy;
        EntryInfo info;
        lock (owner)
        {
            uint entry = register.FindAlive(key, now);
            if (entry == 0)
            {
                hits.Miss(key.Hash);
                return ReadStatus.NotFound;
            }

            register.Touch(entry, now);
            hits.Hit(entry, key.Hash);
            EntryShape shape = _memory.Shape(entry);
            info = _memory.Info(entry, shape);
            copy = ArrayPool<byte>.Shared.Rent(shape.ValueLength);
            _memory.TryCopyValue(entry, in shape, copy.AsSpan(0, shape.ValueLength));
        }

        Span<byte> target = Fit<TSink>(sink.Reserve(in info), info.Length);
        if (!target.IsEmpty) copy.AsSpan(0, target.Length).CopyTo(target);
        ArrayPool<byte>.Shared.Return(copy);
        sink.Commit(in info);
        return ReadStatus.Found;
    }
}

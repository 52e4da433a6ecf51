using System.Diagnostics.CodeAnalysis;
using Pinyon.Store.Entries;
using Pinyon.Store.Expiration;
using Pinyon.Store.Observation;

namespace Pinyon.Store.Shards;

/// <summary>
/// Implements a shard's operations on large values, which avoid copying a whole value: incremental writes through
/// <see cref="EntryDraft"/>, pinning, and range reads.
/// </summary>
/// <param name="owner">The shard's lock.</param>
/// <param name="hits">The buffer that records reads for the eviction policy.</param>
/// <param name="register">The shard's entries and the data structures that track them.</param>
/// <param name="writer">Allocates and commits uncommitted entries.</param>
/// <param name="maxValueBytes">The maximum length of a value, in bytes.</param>
internal sealed class LargeValues(
    Lock owner, HitRing hits, EntryRegister register, ShardWriter writer, int maxValueBytes)
    : IValueOwner
{
    private readonly PlaceRules _places = new(register);

    public DraftStatus Begin(scoped EntryKey key, long length, long now, out EntryDraft? draft)
    {
        draft = null;
        lock (owner)
        {
            register.ThrowIfClosed();
            if (length > maxValueBytes || !writer.CanHold(key.Bytes.Length, (int)length))
            {
                register.Counters.Refused++;
                return DraftStatus.TooLarge;
            }

            uint entry = writer.BeginDraft(key, (int)length, now);
            if (entry == 0) return DraftStatus.Busy;
            draft = new EntryDraft(this, key, entry, PieceMemory.Of(register.Memory, entry), length);
            return DraftStatus.Begun;
        }
    }

    public WriteResult Publish(EntryDraft draft, scoped in WriteOptions options, long now)
    {
        EntryKey key = draft.HashedKey;
        lock (owner)
        {
            // 1. Check the write's condition. If it fails, the entry stays uncommitted and the caller still owns it.
            uint place = register.Find(key, now);
            uint entry = _places.AliveOf(place);
            bool winsTie = _places.IsTie(in options, entry) && IsGreater(draft.Entry, entry);
            if (_places.Refusal(in options, key, place, winsTie) is { } refusal) return refusal;

            // 2. If the new entry has already expired, discard it and remove the key's current entry.
            long endsAt = Expiry.Of(options.ExpiresAt, options.Idle, now);
            if (endsAt <= now)
            {
                draft.Close();
                writer.DiscardDraft(draft.Entry);
                return writer.Forget(entry, key, in options);
            }

            // 3. Commit the entry, replacing the key's current entry. On success, invalidate the caller's buffers so
            //    that the value can no longer be modified.
            StoreOutcome outcome = writer.PublishDraft(draft.Entry, place != 0, key, in options, endsAt, now);
            if (outcome != StoreOutcome.NoRoom) draft.Close();
            return writer.Count(outcome, key, in options);
        }
    }

    public void Discard(uint draft)
    {
        lock (owner)
        {
            if (!register.IsClosed) writer.DiscardDraft(draft);
            else register.Held.RemoveDraft(draft);
        }
    }

    /// <summary>
    /// Pins a key's value for zero-copy reading, and records a cache hit or miss. Returns false if the key has no
    /// entry, or if the limit for pinned memory is reached, in which case nothing is recorded.
    /// </summary>
    public bool TryPin(scoped EntryKey key, long now, [NotNullWhen(true)] out EntryPin? pin)
    {
        pin = null;
        lock (owner)
        {
            uint entry = register.FindAlive(key, now);
            if (entry != 0 && !register.Held.TryPin(entry)) return false;
            bool isFull = entry == 0 ? hits.Miss(key.Hash) : hits.Hit(entry, key.Hash);
            if (isFull) hits.TellOwn(register.Policy, register.HotKeys, register.Index, now);
            if (entry == 0) return false;

            register.Touch(entry, now);
            EntryInfo info = register.Memory.Info(entry, register.Memory.Shape(entry));
            pin = new EntryPin(this, entry, PieceMemory.Of(register.Memory, entry), in info);
            return true;
        }
    }

    /// <inheritdoc cref="EntryStore.TryReadPart"/>
    public bool TryReadPart(scoped EntryKey key, ulong version, long start, scoped Span<byte> target, long now)
    {
        lock (owner)
        {
            uint entry = register.FindAlive(key, now);
            if (entry == 0) return false;
            EntryShape shape = register.Memory.Shape(entry);
            if (register.Memory.Version(entry) != version || shape.ValueLength - target.Length < start) return false;
            var value = new PayloadReader(register.Memory, entry, in shape);
            value.Skip(shape.KeyLength + (int)start);
            return value.TryCopyTo(target);
        }
    }

    public void Unpin(uint entry)
    {
        lock (owner) register.Held.Unpin(entry);
    }

    private bool IsGreater(uint draft, uint entry)
    {
        EntryShape own = register.Memory.Shape(draft);
        EntryShape other = register.Memory.Shape(entry);
        var bytes = new PayloadReader(register.Memory, draft, in own);
        var others = new PayloadReader(register.Memory, entry, in other);
        bytes.Skip(own.KeyLength);
        others.Skip(other.KeyLength);
        for (int left = Math.Min(own.ValueLength, other.ValueLength); left > 0;)
        {
            ReadOnlySpan<byte> next = bytes.Next(left);
            int order = others.CompareWith(next);
            if (order != 0) return order > 0;
            left -= next.Length;
        }

        return own.ValueLength > other.ValueLength;
    }
}

using Pinyon.Entries;
using Pinyon.Store;

namespace Pinyon.Replication;

/// <summary>
/// Lets concurrent scans of one store share a pass over its entries, so that a leaving node does not read its whole
/// store once for each receiving member. This class is thread-safe.
/// </summary>
/// <remarks>
/// One cursor circles through the store. Whichever consumer runs out of keys advances it, and the other consumers get
/// their keys of that step too. A consumer that starts late, or whose buffer is full, gets the ranges that it has
/// missed in a later pass, so a slow member delays nobody. The idea is that of the circular scans in QPipe
/// (Harizopoulos, Shkapenyuk and Ailamaki, SIGMOD 2005).
/// </remarks>
/// <param name="store">The store.</param>
/// <param name="reader">Assigns the scanned keys to their slots.</param>
/// <param name="entryTime">The clock by which entries expire.</param>
internal sealed class SharedScan(EntryStore store, EntryReader reader, MonotonicTime entryTime)
    : IEntryFilter, IScanSink
{
    /// <summary>The approximate number of entries that one step examines.</summary>
    public const int KeysPerStep = 512;

    /// <summary>The memory of the keys that wait for their consumers, in bytes. Each gets an equal part.</summary>
    private const int MaxBufferedBytes = 4 << 20;

    /// <summary>The estimated memory of a buffered key in bytes, in addition to the key's own bytes.</summary>
    private const int KeyOverheadBytes = 128;

    private readonly OrderedLock _lock = new(LockRank.StoreReader);
    private readonly List<Consumer> _consumers = [];
    private List<Consumer> _stepConsumers = [];
    private ulong _cursor;

    /// <summary>Returns whether a consumer wants an entry or tombstone. Runs under a lock of the store.</summary>
    public delegate bool Selector(int slot, in EntryInfo info);

    /// <summary>Starts a scan, which finds at least once every selected key that exists throughout it.</summary>
    public Consumer Add(Selector selector)
    {
        var consumer = new Consumer(selector);
        using (_lock.Enter()) _consumers.Add(consumer);
        return consumer;
    }

    public void Remove(Consumer consumer)
    {
        using (_lock.Enter()) _consumers.Remove(consumer);
    }

    /// <summary>Returns the next keys of a consumer, possibly none, or null if its scan is complete.</summary>
    public List<ReplicaWrite>? TakeNext(Consumer consumer)
    {
        using (_lock.Enter())
        {
            if (consumer.BufferedBytes == 0)
            {
                if (consumer.FindNextCursor(_cursor) is not { } start) return null;
                StepLocked(start);
            }

            return consumer.TakeBuffer();
        }
    }

    // There can be more consumers than the mask has bits, so Visit selects them again.
    uint IEntryFilter.GetConsumerMask(scoped ReadOnlySpan<byte> key, scoped in EntryInfo info)
    {
        int slot = reader.GetSlot(key);
        foreach (Consumer consumer in _stepConsumers)
        {
            if (consumer.Wants(slot, info)) return 1;
        }

        return 0;
    }

    void IScanSink.Visit(scoped in VisitedEntry entry)
    {
        EntryInfo info = entry.Info;
        var write = new ReplicaWrite(reader.CreateKey(entry.Key), info.Version, info.IsTombstone)
        {
            IsCopy = true,
            IsCounted = !info.IsTombstone,
            Bytes = entry.Key.Length + (int)info.Length,
        };
        foreach (Consumer consumer in _stepConsumers)
        {
            if (consumer.Wants(write.Key.Slot, info) && consumer.IsUnscanned(write.Key.Hash)) consumer.Buffer(write);
        }
    }

    private void StepLocked(ulong start)
    {
        int maxBytes = MaxBufferedBytes / _consumers.Count;
        _stepConsumers = _consumers.FindAll(each => each.BufferedBytes <= maxBytes && each.IsUnscanned(start));
        SharedScan visitor = this;
        _cursor = store.Scan(start, KeysPerStep, entryTime.Now, ref visitor, ref visitor);

        // A cursor is the lowest key hash of the next step, and wraps around to 0 at the end of a pass.
        foreach (Consumer consumer in _stepConsumers) consumer.MarkScanned(start, last: unchecked(_cursor - 1));
        _stepConsumers.Clear();
    }

    /// <summary>The progress and waiting keys of one scan. Only <see cref="SharedScan"/> uses its members.</summary>
    internal sealed class Consumer(Selector selector)
    {
        /// <summary>The ranges of cursors that have not been scanned, in ascending order.</summary>
        private readonly List<(ulong First, ulong Last)> _remaining = [(0, ulong.MaxValue)];
        private List<ReplicaWrite> _buffer = [];

        public long BufferedBytes { get; private set; }

        public bool Wants(int slot, in EntryInfo info) => selector(slot, info);

        public bool IsUnscanned(ulong hash) => FindNextCursor(hash) == hash;

        /// <summary>Returns the first unscanned cursor in circular order from the given one, or null.</summary>
        public ulong? FindNextCursor(ulong from)
        {
            foreach ((ulong first, ulong last) in _remaining)
            {
                if (last >= from) return Math.Max(first, from);
            }

            return _remaining.Count > 0 ? _remaining[0].First : null;
        }

        /// <summary>Removes a range, which starts at an unscanned cursor, from the unscanned range around it.</summary>
        public void MarkScanned(ulong first, ulong last)
        {
            int index = _remaining.FindIndex(range => range.Last >= first);
            (ulong First, ulong Last) range = _remaining[index];
            _remaining.RemoveAt(index);
            if (last < range.Last) _remaining.Insert(index, (last + 1, range.Last));
            if (first > range.First) _remaining.Insert(index, (range.First, first - 1));
        }

        public void Buffer(in ReplicaWrite write)
        {
            _buffer.Add(write);
            BufferedBytes += write.Key.Bytes.Length + KeyOverheadBytes;
        }

        public List<ReplicaWrite> TakeBuffer()
        {
            List<ReplicaWrite> taken = _buffer;
            _buffer = [];
            BufferedBytes = 0;
            return taken;
        }
    }
}

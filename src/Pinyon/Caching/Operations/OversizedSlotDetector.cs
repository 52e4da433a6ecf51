using Pinyon.Diagnostics;
using Pinyon.Store;
using Pinyon.Values;
using Pinyon.Views;

namespace Pinyon.Operations;

/// <summary>
/// Detects a hash slot that holds a large share of a group's entries on this node. A slot has one owner, so adding
/// members cannot spread those entries. The usual cause is a hash tag that many keys share.
/// </summary>
/// <param name="options">The group's options.</param>
/// <param name="store">The group's store.</param>
/// <param name="node">The node's clock and logger.</param>
internal sealed class OversizedSlotDetector(GroupOptions options, EntryStore store, NodeContext node)
{
    // A scan visits the entries in the order of a hash that is unrelated to their slots, so its first entries are a
    // uniform sample. Sampling costs the read and write paths nothing, whereas a counter per slot would.

    private const long IntervalMilliseconds = 5_000;
    private const int MaxSampleKeys = 1_000;
    private const int MaxSampleBytes = 1 << 20;

    /// <summary>The number of sampled keys that a slot needs to be reported, which rules out chance.</summary>
    private const int MinKeysInSlot = 100;

    /// <summary>
    /// How many times its even share of the entries a slot needs to be reported. A member with a low weight may own so
    /// few slots that each of them holds a large share.
    /// </summary>
    private const int MinShareFactor = 10;

    private long _nextSampleAt;
    private long _entries;
    private bool _hasLogged;

    /// <inheritdoc cref="GroupStatistics.OversizedSlotEntries"/>
    public long Entries => Volatile.Read(ref _entries);

    /// <summary>Samples the store if that is due, and logs the first oversized slot. Not thread-safe.</summary>
    public void Tick(ClusterView view)
    {
        if (node.Time.Now < _nextSampleAt || options.Placement is GroupPlacement.SingleOwner) return;
        _nextSampleAt = node.Time.Now + IntervalMilliseconds;
        long storedEntries = store.Statistics.Entries;
        if (storedEntries < MinKeysInSlot)
        {
            Volatile.Write(ref _entries, 0);
            return;
        }

        List<int> sample = SampleSlots();
        (int slot, int keys) = sample.CountBy(static each => each).DefaultIfEmpty().MaxBy(static each => each.Value);
        bool isOversized =
            keys >= MinKeysInSlot && (long)keys * view.AssignedSlots.Count >= (long)MinShareFactor * sample.Count;
        Volatile.Write(ref _entries, isOversized ? storedEntries * keys / sample.Count : 0);
        if (!isOversized || _hasLogged) return;

        _hasLogged = true;
        NodeLog.OversizedSlot(node.Logger, slot, 100 * keys / sample.Count, options.Name);
    }

    private List<int> SampleSlots()
    {
        var sampler = new SlotSampler(options.UseHashTags);
        ulong position = 0;
        do position = store.Scan(position, count: 1, node.EntryTime.Now, ref sampler, ref sampler);
        while (position != 0 && !sampler.IsFull);
        return sampler.Slots;
    }

    /// <summary>A scan filter that records the slot of each key, without reading the entry.</summary>
    private sealed class SlotSampler(bool useHashTags) : IEntryFilter, IScanSink
    {
        private long _bytes;

        public List<int> Slots { get; } = [];

        public bool IsFull =>
            Slots.Count >= MaxSampleKeys || (_bytes >= MaxSampleBytes && Slots.Count >= MinKeysInSlot);

        public uint GetConsumerMask(scoped ReadOnlySpan<byte> key, scoped in EntryInfo info)
        {
            if (info.IsTombstone) return 0;
            _bytes += key.Length;
            Slots.Add(KeySlot.Of(key, useHashTags));
            return 0;
        }

        public void Visit(scoped in VisitedEntry entry)
        {
        }
    }
}

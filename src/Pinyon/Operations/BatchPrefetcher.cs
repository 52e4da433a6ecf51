using Pinyon.Messages;
using Pinyon.Store;

namespace Pinyon.Operations;

/// <summary>Prefetches the entries of a request into the CPU cache, ahead of a loop over its items.</summary>
internal readonly struct BatchPrefetcher(EntryStore store)
{
    /// <summary>Call this before processing each item. It acts at the first item of each prefetched range.</summary>
    public void Advance(PeerItem[] items, int index)
    {
        int count = Math.Min(items.Length - index, EntryStore.PrefetchCount);
        if (count > 1 && index % EntryStore.PrefetchCount == 0) Prefetch(items.AsSpan(index, count));
    }

    private void Prefetch(ReadOnlySpan<PeerItem> items)
    {
        Span<ulong> hashes = stackalloc ulong[EntryStore.PrefetchCount];
        for (int i = 0; i < items.Length; i++) hashes[i] = items[i].Key.Hash;
        store.Prefetch(hashes[..items.Length]);
    }
}

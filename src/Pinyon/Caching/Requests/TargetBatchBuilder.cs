using System.Runtime.InteropServices;
using Pinyon.Messages;

namespace Pinyon.Requests;

/// <summary>
/// Groups the items of a request into batches by target. A target gets several batches if a single call would have too
/// many items or bytes.
/// </summary>
internal sealed class TargetBatchBuilder(PeerItem[] items)
{
    /// <summary>The number of keys at which a batch is full. One more procedure still fits in a request.</summary>
    private const int MaxKeys = OperationDefinition.MaxRequestKeys - PeerProcedure.MaxKeys;

    /// <summary>
    /// The size in bytes at which a batch is full and a new one is started. The last item added may take the batch over
    /// this size, but never over the maximum message size that peers accept.
    /// </summary>
    private const long MaxBytes = 4 << 20;

    private const int MaxInitialCapacity = 16;

    private readonly List<TargetBatch> _batches = [];
    private readonly List<(int Keys, long Bytes)> _sizes = [];

    public void Add(in RequestTarget target, int index)
    {
        // A linear search is faster than hashing for the few members of a typical cluster.
        int last = _batches.Count - 1;
        while (last >= 0 && (_batches[last].Target.Link != target.Link || _batches[last].Target != target)) last--;
        if (last < 0 || _sizes[last] is { Keys: >= MaxKeys } or { Bytes: >= MaxBytes })
        {
            last = _batches.Count;
            _batches.Add(new TargetBatch(target, new List<int>(Math.Min(items.Length, MaxInitialCapacity))));
            _sizes.Add(default);
        }

        _batches[last].Indexes.Add(index);
        ref (int Keys, long Bytes) size = ref CollectionsMarshal.AsSpan(_sizes)[last];
        size.Keys += items[index].KeyCount;
        size.Bytes += items[index].KeyBytes + items[index].Value.Length;
    }

    /// <summary>Returns the batches, ordered by when their first item was added.</summary>
    public List<TargetBatch> Build() => _batches;
}

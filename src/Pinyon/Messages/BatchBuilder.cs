using System.Runtime.InteropServices;

namespace Pinyon.Messages;

/// <summary>
/// Groups the items of a request into batches by target. A target gets several batches if a single call would have too
/// many items or bytes.
/// </summary>
internal sealed class BatchBuilder<TTarget>(PeerItem[] items)
    where TTarget : notnull
{
    /// <summary>The number of keys at which a batch is full. One more transaction still fits in a request.</summary>
    private const int MaxKeys = OperationDefinition.MaxRequestKeys - PeerTransaction.MaxKeys;

    /// <summary>
    /// The size in bytes at which a batch is full and a new one is started. The last item added may take the batch over
    /// this size, but never over the maximum message size that peers accept.
    /// </summary>
    private const long MaxBytes = 4 << 20;

    private readonly Dictionary<TTarget, (Batch<TTarget> Batch, int Keys, long Bytes)> _open = [];
    private readonly List<Batch<TTarget>> _batches = [];

    public void Add(TTarget target, int index)
    {
        ref (Batch<TTarget> Batch, int Keys, long Bytes) open =
            ref CollectionsMarshal.GetValueRefOrAddDefault(_open, target, out bool isOpen);
        if (!isOpen || open.Keys >= MaxKeys || open.Bytes >= MaxBytes)
        {
            open = (new Batch<TTarget>(target, []), 0, 0);
            _batches.Add(open.Batch);
        }

        open.Batch.Indexes.Add(index);
        open.Keys += items[index].KeyCount;
        open.Bytes += items[index].KeyBytes + items[index].Value.Length;
    }

    /// <summary>Returns the batches, ordered by when their first item was added.</summary>
    public List<Batch<TTarget>> Build() => _batches;
}

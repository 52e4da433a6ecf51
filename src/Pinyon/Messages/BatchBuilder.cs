using System.Runtime.InteropServices;

namespace Pinyon.Messages;

/// <summary>
/// Groups the items of a request into batches by target. A target gets several batches if a single call would have too
/// many items or bytes.
/// </summary>
internal sealed class BatchBuilder<TTarget>(PeerItem[] items)
    where TTarget : notnull
{
    /// <summary>The maximum number of items in one batch, well below the number that peers accept.</summary>
    private const int MaxItems = 50_000;

    /// <summary>
    /// The size in bytes at which a batch is full and a new one is started. The last item added may take the batch over
    /// this size, but never over the maximum message size that peers accept.
    /// </summary>
    private const long MaxBytes = 4 << 20;

    private readonly Dictionary<TTarget, (Batch<TTarget> Batch, long Bytes)> _open = [];
    private readonly List<Batch<TTarget>> _batches = [];

    public void Add(TTarget target, int index)
    {
        ref (Batch<TTarget> Batch, long Bytes) open =
            ref CollectionsMarshal.GetValueRefOrAddDefault(_open, target, out bool isOpen);
        if (!isOpen || open.Batch.Indexes.Count >= MaxItems || open.Bytes >= MaxBytes)
        {
            open = (new Batch<TTarget>(target, []), 0);
            _batches.Add(open.Batch);
        }

        open.Batch.Indexes.Add(index);
        open.Bytes += items[index].Key.Bytes.Length + items[index].Value.Length;
    }

    /// <summary>Returns the batches, ordered by when their first item was added.</summary>
    public List<Batch<TTarget>> Build() => _batches;
}

using Pinyon.Messages;
using Pinyon.Views;

namespace Pinyon.Requests;

/// <summary>The shared frames to which the callers on one thread append items until its turn ends.</summary>
/// <remarks>
/// A turn is one pass of an <see cref="IoThread"/> over its sockets, or one <see cref="ContinuationBatch"/>. A full
/// frame is sent before the turn ends. Outside a turn, each caller sends its frames at once. No frame waits for a
/// timer.
/// </remarks>
internal sealed class OpenFrameTable : IFlushable, IThreadPoolWorkItem
{
    [ThreadStatic]
    private static OpenFrameTable? _ofThread;

    // Another thread flushes the table if a caller blocks its ContinuationBatch. Frames are sent under the lock, so
    // that the caller's next request cannot overtake them.
    private readonly OrderedLock _lock = new(LockRank.OpenFrames);
    private readonly Dictionary<Key, OpenFrame> _frames = [];
    private KeyFilter _writtenKeys;

    /// <summary>Whether other callers can run on this thread before its frames are sent.</summary>
    public static bool IsInTurn => (WriteCoalescer.IsActive || ContinuationBatch.IsActive)
        && SynchronizationContext.Current is not BlockingCall;

    /// <summary>Whether other callers are likely to add items to this thread's frames.</summary>
    public static bool IsShared =>
        IsInTurn && SynchronizationContext.Current is not IoThread { HasOtherWork: false };

    /// <summary>Appends a caller's batch to the open frame for its group, owner and operation.</summary>
    /// <remarks>After an exception, the batch is in no frame.</remarks>
    public static void Append(FramedBatch batch)
    {
        if (IsInTurn) (_ofThread ??= new()).Add(batch);
        else new OpenFrame(batch).Send();
    }

    /// <summary>
    /// Sends this thread's frames if they may contain a write of a key, so that the application's next call on that key
    /// follows the write even if the write was not awaited.
    /// </summary>
    public static void FlushWriteOf(in CacheKey key)
    {
        if (_ofThread is { } table && table._writtenKeys.MayContain(key.Hash)) table.Flush();
    }

    /// <summary>Records a write in this thread's frames for <see cref="FlushWriteOf"/>.</summary>
    public static void RecordWrite(in CacheKey key) => _ofThread?._writtenKeys.Add(key.Hash);

    public void Flush()
    {
        using (_lock.Enter())
        {
            OpenFrame[] frames = [.. _frames.Values];
            _frames.Clear();
            var coalescer = frames.Length > 1 ? WriteCoalescer.BeginUnlessCoalescing() : null;
            foreach (OpenFrame frame in frames) frame.Send();
            coalescer?.Flush();

            // Forget the writes only after they have been sent, because FlushWriteOf reads the filter without the lock.
            _writtenKeys = default;
        }
    }

    void IThreadPoolWorkItem.Execute() => Flush();

    private void Add(FramedBatch batch)
    {
        FramedCall call = batch.Call;
        var key = new Key(call.Router, batch.Owner, batch.Replicas, call.Operation, call.ProcedureName);
        using (_lock.Enter())
        {
            if (_frames.TryGetValue(key, out OpenFrame? previous) && previous.TryAdd(batch)) return;

            // Schedule the flush first, so that no exception leaves a frame that nobody sends.
            bool isFlushScheduled = _frames.Count > 0 || TryScheduleFlush();
            _frames[key] = new OpenFrame(batch);
            previous?.Send();
            if (!isFlushScheduled) Flush();
        }
    }

    private bool TryScheduleFlush() => WriteCoalescer.TryDeferFlush(this) || ContinuationBatch.TryAddToCurrent(this);

    private readonly record struct Key(
        RequestRouter Group, MemberLink? Owner, long Replicas, PeerOperation Operation, string? ProcedureName)
    {
        public override int GetHashCode() => (Owner ?? (object)Group).GetHashCode() + (31 * Replicas.GetHashCode());
    }
}

using System.Buffers;
using System.Runtime.InteropServices;
using System.Text;
using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Store;
using Pinyon.Views;

namespace Pinyon.Operations;

/// <summary>Executes the items of one <see cref="SharedFrame"/> in place, and writes their results.</summary>
/// <remarks>
/// A frame mixes callers, so no item may wait in it, except for the replicas that its writes have in common. An item
/// that is redirected, locked or large, or needs a load or an invalidation, is detached instead: together with its
/// caller's later items, it becomes an ordinary request with a reply of its own.
/// </remarks>
internal sealed class FrameExecutor(
    PeerRequest request, Caller caller, LocalGroup group, ViewPublisher views, NodeContext node)
{
    /// <summary>The limit for a reply's values, which keeps it below the 64 KB from which it is streamed.</summary>
    private const int MaxValueBytes = 56 << 10;

    [ThreadStatic]
    private static ByteWriter? _spareValues;

    private readonly ByteWriter _values = _spareValues ?? new();
    private readonly List<(int Position, List<PeerItem> Items)> _detached = [];
    private WriteSequence? _sequence;
    private int _count;

    /// <summary>The length of the current caller's results.</summary>
    private long _batchBytes;

    /// <summary>Whether a procedure of the current caller has failed, so that dependent ones are skipped.</summary>
    private bool _hasBatchFailed;

    /// <summary>The timestamp at which the frame's procedures have used a time slice, or 0 before the first.</summary>
    private long _sliceEndsAt;

    private int FreeBytes => MaxValueBytes - _values.WrittenCount;

    /// <summary>The length that is checked against <see cref="PeerProcedure.MaxEarlierBytes"/>.</summary>
    private long EarlierBytes => _hasBatchFailed ? long.MaxValue : _batchBytes;

    public async ValueTask<OperationResults> ExecuteAsync()
    {
        try
        {
            // 1. Execute the items that need no wait, and start the requests for the others.
            byte[] reply = ExecuteItems();
            PeerHeader header = request.Header with { IsSharedFrame = false };
            foreach ((int position, List<PeerItem> items) in _detached)
            {
                request.Detach!(position, new PeerRequest(request.Operation, request.Group, header, [.. items]));
            }

            // 2. Replicate all writes in one request to each replica.
            if (_sequence is not null)
            {
                await _sequence.ReplicateAsync();
                foreach (ref FrameResult result in MemoryMarshal.Cast<byte, FrameResult>(reply.AsSpan())[.._count])
                {
                    result.Version = _sequence.GetFinalVersion(result.Version);
                }
            }

            return new(new PeerResult(PeerStatus.Executed, reply));
        }
        finally
        {
            _sequence?.Dispose();
        }
    }

    private byte[] ExecuteItems()
    {
        _spareValues = null;
        _values.Truncate(0);
        Span<ulong> hashes = stackalloc ulong[SharedFrame.MaxItems];
        var frame = new SharedFrame(request.Items[0].Value);
        for (SharedFrame ahead = frame; ahead.MoveNext();) hashes[_count++] = new EntryKey(ahead.Key).Hash;

        Span<FrameResult> results = stackalloc FrameResult[_count];
        results.Clear();
        List<PeerItem>? rest = null;
        int executed = 0;
        for (int i = 0; frame.MoveNext(); i++)
        {
            const int Stride = EntryStore.PrefetchCount;
            if (i % Stride == 0) group.KeyReader.Prefetch(hashes[i..Math.Min(i + Stride, _count)]);
            if (frame.Item.StartsBatch)
            {
                rest = null;
                _batchBytes = 0;
                _hasBatchFailed = false;
            }

            var key = new KeySpan(new EntryKey(frame.Key, hashes[i]), group.SlotMapping.GetSlot(frame.Key));
            if (rest is null && TryExecute(frame, key, ref results[i]))
            {
                executed++;
                continue;
            }

            if (rest is null) _detached.Add((i, rest = []));

            // Copy the item, because the limit for waiting requests does not count the rest of the frame.
            PeerItem item = frame.ToItem(request, key.Copy(group.SlotMapping), EarlierBytes);
            rest.Add(item with { Value = frame.Value.ToArray() });
            results[i].Status = PeerStatus.NotSent;
        }

        if (!caller.IsLocal) group.Counters.RecordPeerItems(request.Operation, executed);
        byte[] reply = ByteArrays.Allocate((_count * FrameResult.Size) + _values.WrittenCount);
        MemoryMarshal.AsBytes(results).CopyTo(reply);
        _values.WrittenSpan.CopyTo(reply.AsSpan(_count * FrameResult.Size));
        if (_values.Capacity <= 4 * MaxValueBytes) _spareValues = _values;
        return reply;
    }

    // Changes nothing if it returns false.
    private bool TryExecute(in SharedFrame frame, in KeySpan key, ref FrameResult result) => request.Operation switch
    {
        PeerOperation.Get or PeerOperation.Load => TryRead(key, frame.Item.MaxCopiedBytes, ref result),
        PeerOperation.Set or PeerOperation.Delete => TryWrite(frame, key, ref result),
        _ => TryRunProcedure(frame, key, ref result),
    };

    private bool TryRead(in KeySpan key, int maxLength, ref FrameResult result)
    {
        if (!group.KeyReader.CanReadNow(views.Current, key)) return false;
        if (caller.ReadLease is { } lease && group.NearCache?.MayGrant(lease, key.Hash) is true) return false;

        bool isLoad = request.Operation is PeerOperation.Load;
        LookupOptions options = LookupOptions.NeedsFreshString;
        if (isLoad && group.HasLoader) options |= LookupOptions.NeedsEntry;
        var buffer = new EntryBuffer(Math.Min(maxLength, FreeBytes), _values);
        if (!group.KeyReader.TryLookup(key, options, ref buffer, out EntryHeader entry)) return false;
        if (entry.IsMissing)
        {
            result.Status = PeerStatus.NotFound;
            result.IsNotLoaded = isLoad;
            result.Version = isLoad ? group.KeyReader.GetMissVersion(key.Hash) : 0;
            return true;
        }

        string? contentType = buffer.ContentType;
        buffer.AdvanceWriter();
        ulong eTagVersion = entry.ETagVersion;
        if (contentType is not null || eTagVersion != 0) result.WriteMetadata(contentType, eTagVersion, _values);
        result.Status = PeerStatus.Found;
        result.ValueLength = entry.Length;
        result.Version = entry.Version;
        result.TimeToLive = entry.TimeToLive;
        result.Flags = entry.Flags;
        return true;
    }

    private bool TryWrite(in SharedFrame frame, in KeySpan key, ref FrameResult result)
    {
        var item = new PeerItem(frame.GetKey(key.Hash, key.Slot, group.SlotMapping));
        var write =
            new KeyWrite(request.Operation, item, key, frame.Value, frame.Item.TimeToLive) { Request = request };
        if (group.Replicas.AwaitsOnlyReplicas(key.Slot))
        {
            write.Sequence = Admit(item.Key);
            if (write.Sequence is null) return false;
        }

        group.KeyWriter.Apply(ref write);
        result.Status = write.Status;
        result.Version = write.Version;
        return write.Status is not (PeerStatus.NeedsSequence or PeerStatus.Locked or PeerStatus.Moved
            or PeerStatus.TryAgain or PeerStatus.DeadlineExceeded);
    }

    // Returns the sequence that the frame's replicated writes share, or null if the key would have to wait.
    private WriteSequence? Admit(in CacheKey key)
    {
        _sequence ??= WriteSequence.Begin(group.NearCache, group.Replicas, views);
        return _sequence.TryExtend(key) ? _sequence : null;
    }

    private bool TryRunProcedure(in SharedFrame frame, in KeySpan key, ref FrameResult result)
    {
        // An ordinary request yields its thread after each time slice, which a frame cannot.
        long now = node.TimeProvider.GetTimestamp();
        if (_sliceEndsAt == 0) _sliceEndsAt = now + TimeSlice.GetTicks(node.TimeProvider);
        if (now > _sliceEndsAt) return false;

        PeerItem item = frame.ToItem(request, frame.GetKey(key.Hash, key.Slot, group.SlotMapping), EarlierBytes);
        PeerProcedure call = item.Procedure!;
        if (call.MaxEarlierBytes < 0 || FreeBytes <= 0) return false;

        bool isRead = call.Kind is ProcedureKind.ReadOnly;
        bool mayOverflow = isRead && call.MaxCopiedBytes > FreeBytes;
        if (mayOverflow) item = item with { Detail = call with { MaxCopiedBytes = FreeBytes } };
        WriteSequence? sequence = null;
        if (!isRead && group.Replicas.AwaitsOnlyReplicas(key.Slot))
        {
            // A small item can change a large value, whose transfer would delay the whole frame.
            sequence = group.Replicas.MayNeedTransfer(item.Key) ? null : Admit(item.Key);
            if (sequence is null) return false;
        }

        PeerResult run = isRead ? group.Atomic.Read(request, item) : group.Atomic.Write(request, item, sequence);
        bool hasFailed = run.Status is PeerStatus.ProcedureFailed or PeerStatus.ResultTooLarge;
        if (run.Status is not PeerStatus.Executed && !hasFailed) return false;
        if (isRead && run.Value.Length > FreeBytes) return false;

        ReadOnlySpan<byte> value = hasFailed ? Encoding.UTF8.GetBytes(run.ErrorMessage) : run.Value.Span;
        _values.Write(value);
        _batchBytes += value.Length;
        _hasBatchFailed |= hasFailed;
        result.Status = run.Status;
        result.Version = run.Version;
        result.ValueLength = value.Length;
        return true;
    }
}

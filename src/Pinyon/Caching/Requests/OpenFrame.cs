using Pinyon.Messages;
using Pinyon.Operations;

namespace Pinyon.Requests;

/// <summary>Collects the batches of a <see cref="SharedFrame"/>, sends it, and gives each caller its results.</summary>
/// <remarks>
/// Callers share a frame only if their deadlines are within 10 ms, and writes only if they have the same replicas. A
/// caller's items enter a frame together or not at all, and each carries its caller's memory limit. A failed frame
/// counts as the first attempt of each item, with the frame's write deadline. <c>SharedFrameTests</c> checks that
/// callers do not affect each other.
/// </remarks>
internal sealed class OpenFrame : IFrameSender
{
    /// <summary>The number of frame buffers that each thread retains for reuse.</summary>
    private const int MaxSpareBuffers = 6;

    /// <summary>The largest difference between the deadlines in one frame: the precision of request timeouts.</summary>
    private static readonly TimeSpan MaxDeadlineSpread = TimeSpan.FromMilliseconds(10);

    [ThreadStatic]
    private static Stack<ByteWriter>? _spareBuffers;

    private readonly RequestRouter _router;
    private readonly List<FramedBatch> _batches = [];
    private readonly ByteWriter _bytes = _spareBuffers is { Count: > 0 } spare ? spare.Pop() : new();

    /// <summary>The frame as a request with one item.</summary>
    private readonly RoutedRequest _call;
    private PeerRequestSender.SentRequest _sent;

    public OpenFrame(FramedBatch first)
    {
        _router = first.Call.Router;
        _call = new RoutedRequest(first.Call.View, first.Call.Operation, new PeerItem[1], first.Call.Deadline);
        Invariant.Assert(_bytes.WrittenCount == 0, "A spare buffer is empty.");
        TryAdd(first);
    }

    public int Count { get; private set; }

    private bool IsSent => !_call.Items[0].Value.IsEmpty;

    /// <summary>Copies a batch into the frame, unless the frame is full or has another view or deadline.</summary>
    /// <remarks>An exception leaves the frame unchanged, so that the other batches keep their positions.</remarks>
    public bool TryAdd(FramedBatch batch)
    {
        Invariant.Assert(!IsSent, "A sent frame takes no further items.");
        FramedCall call = batch.Call;
        if (Count >= SharedFrame.MaxBatchItems || _bytes.WrittenCount >= SharedFrame.MaxBatchBytes) return false;
        if (call.View != _call.View || call.Deadline.GetDistance(_call.Deadline) > MaxDeadlineSpread) return false;

        int length = _bytes.WrittenCount;
        try
        {
            batch.WriteTo(_bytes, Count);
            _batches.Add(batch);
        }
        catch
        {
            _bytes.Truncate(length);
            throw;
        }

        Count += batch.Count;
        return true;
    }

    public void Send() => _ = SendAsync();

    public void OnDetached(int position, ReplyAwaiter? awaitReply) =>
        _batches.FindLast(batch => batch.Start <= position)!.Detach(position, _sent, awaitReply);

    // Never throws: the callers get every error.
    private async Task SendAsync()
    {
        try
        {
            MoveBytesToRequest();
            var target = new RequestTarget(_batches[0].Owner);
            if (target.Link is not { } link)
            {
                Complete((await ExecuteLocallyAsync()).Results[0]);
                return;
            }

            _sent = _router.Sender.CreateRequest(_call, RoutedRequest.SingleIndex, target, attempts: 1, frame: this);

            // Continue on the I/O thread instead of the thread pool, so that it can resume the callers in one turn.
            InlineContext.Enter();
            PeerReply reply = await link.SendAsync(_sent.Request, _call.Deadline.Remaining, CancellationToken.None);
            InlineContext.Exit();

            if (reply.IsStreamed) reply = await _router.Sender.ReadToEndAsync(_call, reply, CancellationToken.None);
            _router.LocalGroup.NearCache?.ProcessReply(_sent.NearCacheRequest, link, _sent.Request, reply);
            int answered = Complete(reply.Results[0]);
            if (_call.Operation.IsNearCacheable()) _router.LocalGroup.Counters.PeerLoads.Add(answered);
        }
        catch (Exception error)
        {
            foreach (FramedBatch batch in _batches) batch.Fail(error, _sent);
        }
    }

    private void MoveBytesToRequest()
    {
        Invariant.Assert(!IsSent, "A frame is sent once, because its buffer then belongs to another frame.");
        PeerProcedure? procedure = _batches[0].Call.ProcedureName is { } name ? new(name, [default]) : null;
        _call.Items[0] = new PeerItem(Key: default, ByteArrays.Copy(_bytes.WrittenSpan)) { Procedure = procedure };
        _bytes.Truncate(0);
        if ((_spareBuffers ??= []).Count < MaxSpareBuffers) _spareBuffers.Push(_bytes);
    }

    private ValueTask<OperationResults> ExecuteLocallyAsync()
    {
        var header = new PeerHeader { NotAfter = ulong.MaxValue, IsSharedFrame = true };
        var request = new PeerRequest(_call.Operation, _router.LocalGroup.Name, header, _call.Items)
        {
            Detach = (position, _) => OnDetached(position, awaitReply: null),
        };
        return _router.LocalGroup.Executor.ExecuteAsync(request, default(Caller), CancellationToken.None);
    }

    // Returns the number of items that the reply answers.
    private int Complete(in PeerResult reply)
    {
        // A member that lacks the group has executed nothing, and answers ordinary requests key by key.
        bool lacksGroup = reply.Status is PeerStatus.NoSuchGroup or PeerStatus.Moved or PeerStatus.TryAgain;
        if (lacksGroup && !_batches.Exists(static batch => batch.FramedCount > 0 && batch.FramedCount < batch.Count))
        {
            foreach (FramedBatch batch in _batches) OnDetached(batch.Start, awaitReply: null);
            foreach (FramedBatch batch in _batches) batch.Complete([], []);
            return 0;
        }

        if (!FrameResult.TrySplit(reply.Value.Span, Count, out var results, out ReadOnlySpan<byte> bytes))
        {
            throw new PeerException(PeerFailure.InvalidMessage, "The key's owner sent a malformed reply.");
        }

        int answered = 0;
        foreach (FramedBatch batch in _batches)
        {
            ReadOnlySpan<FrameResult> own = results.Slice(batch.Start, batch.Count);
            int length = 0;
            foreach (ref readonly FrameResult result in own) length += result.Length;
            answered += batch.FramedCount;

            // Copy the values, so that a slow caller retains only the memory that it has reserved.
            batch.Complete(own, bytes[..length].ToArray());
            bytes = bytes[length..];
        }

        Invariant.Assert(bytes.IsEmpty, "Each byte of a frame's reply belongs to one caller.");
        return answered;
    }
}

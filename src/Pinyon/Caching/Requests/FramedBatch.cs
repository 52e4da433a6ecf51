using Pinyon.Messages;
using Pinyon.Views;

namespace Pinyon.Requests;

/// <summary>The items of a <see cref="FramedCall"/> that go into one <see cref="OpenFrame"/>.</summary>
/// <param name="call">The caller's request.</param>
/// <param name="owner">The link to the member that serves the items, or null for this node.</param>
/// <param name="replicas">Identifies the replicas that the items wait for.</param>
internal sealed class FramedBatch(FramedCall call, MemberLink? owner, long replicas)
{
    private int _first;
    private int _last;
    private State _state;
    private StartedRequest? _rest;

    private enum State
    {
        /// <summary>All items wait for the frame's reply.</summary>
        Waiting,

        /// <summary>The items from <see cref="FramedCount"/> on have left the frame.</summary>
        Detached,

        /// <summary>The batch has been completed or has failed.</summary>
        Ended,
    }

    public FramedCall Call => call;

    public MemberLink? Owner => owner;

    public long Replicas => replicas;

    public int Count { get; private set; }

    /// <summary>The number of leading items whose outcomes come from the frame. The router takes the others.</summary>
    public int FramedCount { get; private set; }

    /// <summary>The position of the first item in the frame.</summary>
    public int Start { get; private set; }

    /// <summary>Appends the item at a position of the call.</summary>
    public void Add(int position)
    {
        if (Count++ == 0) _first = position;
        else call[_last].Next = (byte)position;
        _last = position;
        FramedCount = Count;
    }

    /// <summary>Appends the items to a frame that has <paramref name="start"/> items so far.</summary>
    public void WriteTo(ByteWriter frame, int start)
    {
        Start = start;
        for (int i = 0, position = _first; i < Count; i++)
        {
            ref BatchItem item = ref call[position];
            SharedFrame.Write(item.Key.Bytes.Span, item.Value.Span, item.TimeToLive, item.Detail, i == 0, frame);
            position = item.Next;
        }
    }

    /// <summary>Leaves the items from a position in the frame on to the router.</summary>
    /// <param name="position">The position of the first detached item.</param>
    /// <param name="frame">The frame's request, whose write deadline and near-cache state apply to the items.</param>
    /// <param name="awaitReply">Awaits the request that the owner has started, or is null if there is none.</param>
    public void Detach(int position, in PeerRequestSender.SentRequest frame, ReplyAwaiter? awaitReply)
    {
        if (_state is not State.Waiting) return;
        Invariant.Assert((uint)(position - Start) < Count, "A batch is detached at one of its own items.");
        int framedCount = position - Start;

        // The awaiter runs outside the lock, because it can report a failure to the link at once.
        StartedRequest? rest = null;
        if (awaitReply is not null)
        {
            PeerRequest request = frame.WithItems(new PeerItem[Count - framedCount]).Request;
            rest = new(frame, awaitReply(request, call.Deadline.Remaining, call.Token));
        }

        if (!TryDetach(framedCount, rest) && rest is not null) _ = DiscardAsync(rest);
    }

    /// <summary>Records the batch's part of the frame's reply: its results, and their values.</summary>
    public void Complete(ReadOnlySpan<FrameResult> results, byte[] bytes)
    {
        if (!TryEnd()) return;
        Invariant.Assert(results.Length == Count || FramedCount == 0, "A batch gets the results of its own items.");
        results = results[..FramedCount];
        int position = _first;
        int start = 0;
        foreach (ref readonly FrameResult result in results)
        {
            ref BatchItem item = ref call[position];
            item.SetResult(result, bytes, start);
            if (owner is not null) call.NearCache?.RecordFramedRead(item.Key.Hash, result);
            start += result.Length;
            position = item.Next;
        }

        call.OnBatchEnded(results, isWhole: FramedCount == Count);
    }

    /// <summary>Ends the wait for the frame's reply with an error or the caller's cancellation.</summary>
    public void Fail(Exception error, in PeerRequestSender.SentRequest frame)
    {
        if (!TryEnd()) return;

        // Detached items fail together with the earlier ones, whose retry must not take effect after them.
        if (FramedCount > 0) _rest = new(frame, FailAfterAsync(_rest, error));
        FramedCount = 0;
        call.OnBatchEnded([], isWhole: false);
    }

    /// <summary>Returns the items that the frame has not answered, for the router.</summary>
    public TargetBatch GetRest()
    {
        List<int> positions = [];
        for (int i = 0, position = _first; i < Count; i++, position = call[position].Next)
        {
            if (i >= FramedCount) positions.Add(position);
        }

        return new TargetBatch(new RequestTarget(owner), positions) { Started = _rest };
    }

    // Reports the frame's error, which also concerns the items that were not detached.
    private static async ValueTask<PeerReply> FailAfterAsync(StartedRequest? detached, Exception error)
    {
        if (detached is not null) await DiscardAsync(detached);
        throw error;
    }

    private static async Task DiscardAsync(StartedRequest detached)
    {
        try
        {
            (await detached.Reply).Dispose();
        }
        catch (PeerException)
        {
            // The batch has already failed with another error.
        }
    }

    // Returns false if the batch has ended meanwhile.
    private bool TryDetach(int framedCount, StartedRequest? rest)
    {
        using (call.Router.DetachLock.Enter())
        {
            if (Interlocked.CompareExchange(ref _state, State.Detached, State.Waiting) != State.Waiting) return false;
            FramedCount = framedCount;
            _rest = rest;
            return true;
        }
    }

    // The reply, a timeout and a cancellation arrive on different threads.
    private bool TryEnd()
    {
        State before = Interlocked.Exchange(ref _state, State.Ended);

        // Wait until TryDetach has written its fields. A batch that was never detached takes no lock.
        if (before is State.Detached) call.Router.DetachLock.Enter().Dispose();
        return before is not State.Ended;
    }
}

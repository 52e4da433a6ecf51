using System.Runtime.CompilerServices;
using Pinyon.Diagnostics;
using Pinyon.Messages;

namespace Pinyon.Requests;

/// <summary>
/// Makes the first attempt of small items in shared frames, and passes the other items, and those that their frames
/// have not answered, to the <see cref="RequestRouter"/>.
/// </summary>
internal sealed class FrameDispatcher(RequestRouter router, RequestRecorder recorder, NodeContext node)
{
    /// <summary>Executes an operation on one item, and converts its result.</summary>
    /// <remarks>
    /// Applications receive the task, so it must not be pooled: they may block on it or await it twice, which would
    /// hand its state to another caller.
    /// </remarks>
    /// <exception cref="CacheException">The operation failed.</exception>
    public ValueTask<T> SendAsync<T>(
        PeerOperation operation, in PeerItem item, bool streams, Func<PeerResult, T> convert, CancellationToken token,
        bool asksForCopies = true)
    {
        OpenFrameTable.FlushWriteOf(item.Key);
        bool mayHaveCopy = streams && router.LocalGroup.NearCache is { Cache.HasLargeEntries: true };
        if (mayHaveCopy && router.Local.TryOpenCopy(item, out PeerResult copy)) return new(convert(copy));
        if (UsesFrames(operation, itemCount: 1))
        {
            BatchItem[] items = [new BatchItem(item, item.Key.WithSlot(router.LocalGroup.SlotMapping))];
            var framed = new FramedCall(router, operation, items, RoutedRequest.SingleIndex)
            {
                Deadline = router.CreateDeadline(),
                Token = token,
                AsksForCopies = asksForCopies,
            };
            bool isRemote = !framed.View.ServedSlots.Contains(items[0].Key.Slot);
            if (isRemote && framed.TryStart(readsNearCache: false))
            {
                if (operation.IsWrite()) OpenFrameTable.RecordWrite(item.Key);
                return FinishAsync(framed, streams, convert);
            }
        }

        RoutedRequest call = router.CreateRequest(operation, [item], streams);
        call.ReadsNearCache &= asksForCopies;
        return router.RouteAsync(call, convert, token);
    }

    /// <summary>Executes one operation on the items with the given indexes, and measures it as one request.</summary>
    public ValueTask<ForwardResult> SendBatchAsync(
        PeerOperation operation, BatchItem[] items, List<int> indexes, Deadline deadline, CancellationToken token)
    {
        PeerOperation measured = operation.IsNearCacheable() ? PeerOperation.Get : operation;
        return node.Meter.StartRequest(measured, router.LocalGroup.Name, "_many") is { } watch
            ? watch.CompleteAsync(ForwardAsync(operation, items, indexes, deadline, token), ResultTags.ForForward)
            : ForwardAsync(operation, items, indexes, deadline, token);
    }

    /// <summary>Works like <see cref="SendBatchAsync"/>, for a part of a request that the caller measures.</summary>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<ForwardResult> ForwardAsync(
        PeerOperation operation, BatchItem[] items, List<int> indexes, Deadline deadline, CancellationToken token)
    {
        if (operation.IsNearCacheable()) router.LocalGroup.Counters.Gets.Add(indexes.Count);
        var framed = new FramedCall(router, operation, items, indexes) { Deadline = deadline, Token = token };
        bool readsNearCache = framed.NearCache is not null;
        bool isFramed = UsesFrames(operation, indexes.Count) && framed.TryStart(readsNearCache);
        if (isFramed)
        {
            bool waits = !framed.IsCompleted;
            await framed;
            if (framed.IsAnswered && waits) recorder.RecordWait(operation, deadline, framed[0].Key, indexes.Count);
            if (framed.IsAnswered) return ForwardResult.AnsweredByFrames;
        }

        var routed = new PeerItem[indexes.Count];
        for (int i = 0; i < routed.Length; i++) routed[i] = framed[i].ToPeerItem();
        RoutedRequest call = router.CreateRequest(operation, routed);
        call.Deadline = deadline;
        if (isFramed) framed.HandOver(call);
        return new ForwardResult(await router.RouteBatchAsync(call, token));
    }

    private async ValueTask<T> FinishAsync<T>(FramedCall framed, bool streams, Func<PeerResult, T> convert)
    {
        await framed;
        if (framed.IsAnswered)
        {
            recorder.RecordWait(framed.Operation, framed.Deadline, framed[0].Key, itemCount: 1);
            return convert(framed[0].Outcome.Result);
        }

        RoutedRequest call = router.CreateRequest(framed.Operation, [framed[0].ToPeerItem()], streams);
        framed.HandOver(call);
        return await router.RouteAsync(call, convert, framed.Token);
    }

    private bool UsesFrames(PeerOperation operation, int itemCount)
    {
        // A frame gains nothing for a lone item. A request that is logged or recorded needs a header of its own.
        if (itemCount == 1 && !OpenFrameTable.IsShared) return false;
        if (!router.Local.IsOpen || node.RequestLog.IsEnabled || NodeMeter.IsRequestRecorded) return false;
        return SharedFrame.Supports(operation) && router.FindLender(operation) is null;
    }
}

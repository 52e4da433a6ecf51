using Pinyon.Cluster;
using Pinyon.Entries;
using Pinyon.Groups.Calls;
using Pinyon.Loading;
using Pinyon.Peers;
using Pinyon.Peers.Batches;

namespace Pinyon.Groups;

/// <summary>
/// Executes the items of a local caller's request that this node serves itself, with the same semantics as a request
/// from another member.
/// </summary>
internal sealed class LocalAnswers(GroupOwner owner, ViewPublisher views, NodeContext node)
{
    public async ValueTask AnswerAsync(OwnerCall call, Batch<OwnerTarget> batch, CancellationToken cancellationToken)
    {
        PeerItem[] items = call.ItemsAt(batch.Places);
        var header = new PeerHeader(call.View.Ring, node.Clock.Now, batch.Target.Final, NotAfter: ulong.MaxValue)
        {
            StandIn = batch.Target.Rank,
            Wait = call.Operation is PeerOperation.Claim ? (long)call.Deadline.Patience.TotalMilliseconds : 0,
        };
        if (!call.Operation.IsWrite() && Moved(call, batch, header) is { Count: > 0 } moved)
        {
            List<int> stay = [.. batch.Places.Except(moved)];
            if (stay.Count > 0) await AnswerAsync(call, new(batch.Target, stay), cancellationToken);
            return;
        }

        var request = new PeerRequest(call.Operation, owner.Name, header, items);
        PeerResult[] results = call.Operation switch
        {
            PeerOperation.Load or PeerOperation.Get => await ReadAsync(call, items, cancellationToken),
            PeerOperation.Touch => [.. items.Select(item => owner.Touch(item.Key))],
            PeerOperation.Explain => [.. items.Select(item => owner.Explain(item.Key))],
            _ when call.Operation.IsOfRight() => [await owner.Rights.AnswerAsync(request, cancellationToken)],
            _ => await owner.Writes.WriteAsync(request, cancellationToken),
        };
        if (!call.Opens && results[0].Stream is not null)
        {
            // Buffer the large previous value that an update returned as a stream.
            results[0] = await results[0].ReadToEndAsync(cancellationToken);
        }

        for (int i = 0; i < results.Length; i++)
        {
            call.Answers[batch.Places[i]] = new Answer(results[i]) { Rank = batch.Target.RankAsked };
        }
    }

    /// <summary>
    /// Records a redirect for each item whose slot is currently served by another member, and returns the indexes of
    /// those items. Writes make this check at the write barrier instead.
    /// </summary>
    private List<int> Moved(OwnerCall call, Batch<OwnerTarget> batch, in PeerHeader header)
    {
        ClusterView view = views.Current;
        List<int> moved = [];
        foreach (int place in batch.Places)
        {
            if (!view.IsMoved(call.Items[place].Key.Slot, header, out PeerResult result)) continue;
            call.Answers[place] = new Answer(result) { Rank = batch.Target.RankAsked };
            moved.Add(place);
        }

        return moved;
    }

    private async ValueTask<PeerResult[]> ReadAsync(
        OwnerCall call, PeerItem[] items, CancellationToken cancellationToken)
    {
        if (call.Opens && owner.Look(items[0].Key, PeerResult.LongestInMemory).State is EntryState.TooLong)
        {
            EntryLook look = owner.Open(items[0].Key);
            if (!look.IsMissing) return [PeerResults.Of(look)];
        }

        if (call.Operation is PeerOperation.Get || !owner.HasLoader)
        {
            return [.. items.Select(item => owner.Confirm(item) ?? PeerResults.Of(owner.Look(item.Key)))];
        }

        ValueTask<LoadOutcome[]> load = owner.LoadAsync(
            [.. items.Select(item => item.Key)], call.Deadline.Remaining, cancellationToken);
        bool waits = !load.IsCompleted;
        try
        {
            return [.. (await load).Select(PeerResults.Of)];
        }
        finally
        {
            if (waits) await Task.Yield(); // Leave the loader's thread, because the caller's continuation may block.
        }
    }
}

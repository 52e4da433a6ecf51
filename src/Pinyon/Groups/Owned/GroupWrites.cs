using Pinyon.Cluster;
using Pinyon.Copies;
using Pinyon.Peers;
using Pinyon.Peers.Batches;
using Pinyon.Replicas;

namespace Pinyon.Groups.Owned;

/// <summary>The one way of every write to a group: of callers of this node, of other members, and of owners that
/// replicate.</summary>
/// <param name="keys">Where it is applied.</param>
/// <param name="values">Where long values are received.</param>
/// <param name="copies">The group's hot copies; null if it has none.</param>
/// <param name="replicas">Its replicas at other members.</param>
/// <param name="views">The cluster.</param>
/// <param name="node">This node.</param>
internal sealed class GroupWrites(
    KeyWrites keys,
    ReceivedValues values,
    GroupCopies? copies,
    GroupReplicas replicas,
    ViewPublisher views,
    NodeContext node)
{
    /// <summary>The epoch of an item that did not pass the gate.</summary>
    private const int NotMine = -1;

    /// <summary>Sets, deletes, updates, clears, removes by tag, and takes what an owner replicates.</summary>
    /// <returns>A result for each item: applied, refused, or moved.</returns>
    /// <exception cref="OperationCanceledException">Its caller has left after some of many items.</exception>
    public async ValueTask<PeerResult[]> WriteAsync(PeerRequest request, CancellationToken cancellationToken)
    {
        // 0. A long value comes first, and is received where it will stay.
        if (request.Items is not [{ Stream: not null }])
        {
            return await WriteAsync(request, received: null, cancellationToken);
        }

        using ReceivedValue value = await values.ReceiveAsync(request, cancellationToken);
        return value.Refusal is { } refusal
            ? [refusal]
            : await WriteAsync(value.Request, value, cancellationToken);
    }

    private async ValueTask<PeerResult[]> WriteAsync(
        PeerRequest request, ReceivedValue? received, CancellationToken cancellationToken)
    {
        // 1. Mine? Each item passes the gate of its slot, or is moved.
        if (request.Header is { StandIn: > 0, Final: false }) await StandIn.AskBeforeAsync(views.Current, request);
        var results = new PeerResult[request.Items.Length];
        int[] epochs = Enter(request, results, out bool isAnyMine);
        if (!isAnyMine) return results;
        try
        {
            // 2. Stop granting copies, and revoke those that are held. It may wait for the lease of a silent holder.
            using CopyWrite write = await BeginAsync(request);

            // 3. Apply, whether or not the caller still waits, but many only as long as it does; or it is late by now
            //    (R5), or moved.
            bool isLeft = false;
            for (int i = 0; i < results.Length; i++)
            {
                if (epochs[i] == NotMine) continue;
                results[i] = isLeft
                    ? new PeerResult(PeerStatus.Late)
                    : Apply(request, request.Items[i], epochs[i], received);
                if (ItemTurns.EndsAt(i)) isLeft = await ItemTurns.NextAsync(cancellationToken);
            }

            // 4. Replicate. The room of a received value is free for the next one before: no owner keeps another one
            //    waiting while it waits itself.
            received?.Dispose();
            if (replicas.Follow(request)) await replicas.SendAsync(request, results);
            if (isLeft) cancellationToken.ThrowIfCancellationRequested();

            // 5. Grant again: the end of `write`. 6. Acknowledge: return.
            return results;
        }
        finally
        {
            Exit(request, epochs);
        }
    }

    // Operations for every member, and replicates, are not for the owner alone: they pass no gate.
    private int[] Enter(PeerRequest request, PeerResult[] results, out bool isAnyMine)
    {
        var epochs = new int[results.Length];
        isAnyMine = !request.Operation.IsForOwner();
        if (isAnyMine) return epochs;

        for (int i = 0; i < epochs.Length; i++)
        {
            int slot = request.Items[i].Key.Slot;
            epochs[i] = views.Gate.Enter(slot);
            ClusterView view = views.Current;   // not before the gate
            bool isMoved = view.IsMoved(slot, request.Header, out results[i]);
            if (!isMoved && !StandIn.IsRefused(view, request, i, out results[i])
                && !(node.IsLeaving && StandIn.TryNameNext(view, request, slot, out results[i])))
            {
                isAnyMine = true;
                continue;
            }

            views.Gate.Exit(slot, epochs[i]);
            epochs[i] = NotMine;
            if (isMoved) node.Counters.Moved.Add(1);
        }

        return epochs;
    }

    private void Exit(PeerRequest request, int[] epochs)
    {
        if (!request.Operation.IsForOwner()) return;
        for (int i = 0; i < epochs.Length; i++)
        {
            if (epochs[i] != NotMine) views.Gate.Exit(request.Items[i].Key.Slot, epochs[i]);
        }
    }

    private ValueTask<CopyWrite> BeginAsync(PeerRequest request) => copies is null ? default
        : request.Operation.IsForAll() ? copies.Revoker.BeginAllAsync()
        : copies.Revoker.BeginAsync(request.Items);

    private PeerResult Apply(PeerRequest request, in PeerItem item, int epoch, ReceivedValue? received)
    {
        PeerResult result = keys.Apply(request, item, epoch, received?.Draft);
        if (result.Status is PeerStatus.Late) node.Counters.Late.Add(1);
        if (result.Status is PeerStatus.Moved && request.Operation.IsForOwner()) node.Counters.Moved.Add(1);
        return result;
    }
}

using Pinyon.Cluster;
using Pinyon.Copies;
using Pinyon.Loading;
using Pinyon.Peers;
using Pinyon.Replicas;
using Pinyon.Store;

namespace Pinyon.Groups.Owned;

/// <summary>Applies a write to one key, in one step with the end of its load (R3), or to all keys.</summary>
/// <param name="entries">What callers write.</param>
/// <param name="intake">What other members replicate.</param>
/// <param name="clears">What concerns all keys.</param>
/// <param name="flights">The loads under way; null if the group has no loader.</param>
/// <param name="hot">The keys that are read most.</param>
/// <param name="views">The cluster.</param>
internal sealed class KeyWrites(
    GroupEntries entries,
    ReplicaIntake intake,
    GroupClears clears,
    FlightTable? flights,
    HotKeys hot,
    ViewPublisher views)
{
    /// <summary>The loads under way at callers.</summary>
    public required LoadRights Rights { get; init; }

    /// <param name="request">The write.</param>
    /// <param name="item">The item of it.</param>
    /// <param name="epoch">With which the item has passed the gate of its slot.</param>
    /// <param name="received">Its value, if it was received in the store.</param>
    /// <returns>Applied, refused, late; or moved: the slot was given away after the item had passed its gate.</returns>
    public PeerResult Apply(PeerRequest request, in PeerItem item, int epoch, EntryDraft? received)
    {
        if (request.Operation.IsForAll()) return clears.Apply(item, request.Header.NotAfter);

        if (ApplyUnderRight(request, item, epoch, received) is { } applied) return applied;
        if (request.Operation is PeerOperation.Deliver) return new PeerResult(PeerStatus.NotFound);
        PeerResult result = ApplyToKey(request, item, epoch, received);
        if (request.Operation.IsApplied(result.Status)) Rights.End(item.Key);   // granted during the write
        return result;
    }

    /// <returns>Null: the key has no right to load, and nothing was done.</returns>
    private PeerResult? ApplyUnderRight(PeerRequest request, in PeerItem item, int epoch, EntryDraft? received)
    {
        if (Rights.Find(item.Key) is not { } right) return null;
        PeerResult result;
        bool isDelivery = request.Operation is PeerOperation.Deliver;
        TaskCompletionSource<RightMarks>? ended = null;
        lock (right.Gate)
        {
            if (right.IsEnded) return null;   // its lock does not guard the next one
            if (isDelivery && !right.Has(item.Expected)) return new PeerResult(PeerStatus.NotFound);
            result = ApplyToKey(request, item, epoch, received);
            bool isWritten = result.Status is PeerStatus.Stored || request.Operation.IsApplied(result.Status);
            if (isWritten) ended = Rights.EndLocked(item.Key, right);
        }

        ended?.TrySetResult(RightMarks.None);
        if (isDelivery && ended is null) Rights.Release(item with { Flags = 0 });
        return result;
    }

    private PeerResult ApplyToKey(PeerRequest request, in PeerItem item, int epoch, EntryDraft? received)
    {
        PeerResult result;
        if (flights is null)
        {
            result = ApplyIfOpen(request, item, epoch, received);
        }
        else
        {
            FlightStripe stripe = flights[item.Key];
            lock (stripe.Gate)
            {
                result = ApplyIfOpen(request, item, epoch, received);
                if (request.Operation.IsApplied(result.Status)) stripe.DetachLocked(item.Key);
            }
        }

        // A change of what is there says nothing new of how hot it is.
        bool isWhole = request.Operation.IsForOwner() && item.Update is null or { ReturnsOldValue: true };
        if (isWhole && request.Operation.IsApplied(result.Status)) hot.Mark(item.Key.Hash, item.IsHot);
        return result;
    }

    private PeerResult ApplyIfOpen(PeerRequest request, in PeerItem item, int epoch, EntryDraft? received)
    {
        if (request.Operation is PeerOperation.Replicate) return intake.Take(request, item, received);
        return views.Gate.IsOpen(item.Key.Slot, epoch)
            || !views.Current.IsMoved(item.Key.Slot, request.Header, out PeerResult moved)
            ? entries.Apply(request.Operation, item, request.Header.NotAfter, received)
            : moved;
    }
}

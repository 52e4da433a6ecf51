using Pinyon.Cluster;
using Pinyon.Copies;
using Pinyon.Peers;
using Pinyon.Routing;
using Pinyon.Versions;

namespace Pinyon.Groups;

/// <summary>
/// Builds a <see cref="KeyExplanation"/> from this node's slot table and the entry's metadata at the key's owner.
/// </summary>
internal sealed class KeyExplainer(GroupCaller caller, ViewPublisher views, NodeContext node)
{
    /// <summary>The number of fallback nodes that an explanation lists after the owner.</summary>
    private const int NextOwners = 2;

    public async ValueTask<KeyExplanation> ExplainAsync(CacheKey key, CancellationToken cancellationToken)
    {
        ClusterView view = views.Current;
        SlotTable slots = view.Slots;
        PeerResult result = await caller.AskAsync(PeerOperation.Explain, CacheItems.Of(key), cancellationToken);
        bool isFound = result.Status is PeerStatus.Found;
        return new KeyExplanation
        {
            Slot = key.Slot,
            Owner = view.OwnerOf(key.Slot),
            NextOwners = [.. slots.Replicas(key.Slot, NextOwners).Select(next => view.Members[next])],
            Replicas = [.. slots.Replicas(key.Slot, caller.Owner.Replicas.Count)
                .Select(replica => view.Members[replica])],
            IsFound = isFound,
            Version = result.Version,
            Age = isFound ? HybridClock.Between(result.Version, node.Clock.Now) : null,
            TimeToLive = CacheItems.TimeOf(result.TimeToLive),
            IsHot = result.IsHot,
            Holders = HolderNames.FromBytes(result.Value),
        };
    }
}

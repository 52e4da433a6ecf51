using Pinyon.Cluster;
using Pinyon.Messages;
using Pinyon.Routing;
using Pinyon.Timing;

namespace Pinyon.Requests;

/// <summary>
/// Builds a <see cref="KeyExplanation"/> from this node's slot table and the entry's metadata at the key's owner.
/// </summary>
internal sealed class KeyExplainer(RequestRouter router, ViewPublisher views, NodeContext node)
{
    /// <summary>The number of fallback nodes that an explanation lists after the owner.</summary>
    private const int FallbackNodeCount = 2;

    public Member GetOwner(CacheKey key) => views.Current.GetAssignedOwner(GetSlot(key));

    public async ValueTask<KeyExplanation> ExplainAsync(CacheKey key, CancellationToken cancellationToken)
    {
        await node.StartGate.WaitAsync(cancellationToken);
        ClusterView view = views.Current;
        SlotTable slots = view.Slots;
        int slot = GetSlot(key);
        PeerResult result = await router.ExecuteAsync(PeerOperation.Explain, ItemMapper.ToItem(key), cancellationToken);
        bool isFound = result.Status is PeerStatus.Found;
        var usage = result.Detail as KeyUsage;
        return new KeyExplanation
        {
            Slot = slot,
            Owner = view.GetAssignedOwner(slot),
            FallbackNodes = [.. slots.Replicas(slot, FallbackNodeCount).Select(next => view.Members[next])],
            Replicas = [.. slots.Replicas(slot, router.LocalGroup.Replicas.ReplicaCount)
                .Select(replica => view.Members[replica])],
            IsFound = isFound,
            Version = result.Version,
            Age = isFound ? HybridClock.Between(result.Version, node.Clock.Now) : null,
            TimeToLive = ItemMapper.ToTimeSpan(result.TimeToLive),
            IsHot = usage is { IsHot: true },
            LeaseHolders = usage?.LeaseHolders ?? [],
        };
    }

    private int GetSlot(CacheKey key) => key.WithHashTags(router.LocalGroup.UsesHashTags).Slot;
}

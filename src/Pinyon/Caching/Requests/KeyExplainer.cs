using System.Text;
using Pinyon.Messages;
using Pinyon.Values;
using Pinyon.Views;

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
        await views.LocalState.StartGate.WaitAsync(CallKind.Optional, TimeSpan.Zero, cancellationToken);
        PeerResult result = await router.ExecuteAsync(PeerOperation.Explain, ItemMapper.ToItem(key), cancellationToken);

        // Read the view after the request, which may have found a member unreachable.
        ClusterView view = views.Current;
        int slot = GetSlot(key);
        Member owner = GetServingMember(view, slot);
        int replicaCount = router.LocalGroup.Replicas.Sender.Counts.GetCount(owner.Name);
        IEnumerable<Member> successors = view.Slots.Replicas(slot, ClusterView.MaxFallbackNodes)
            .Prepend(view.Slots.OwnerOf(slot))
            .Select(index => view.Members[index])
            .Where(member => member.Name != owner.Name && view.FindLink(member.Name)?.State is not LinkState.Down);
        bool isFound = result.Status is PeerStatus.Found;
        bool hasValue = isFound || result.CacheStatus.IsStale;
        KeyUsage usage = result.Detail as KeyUsage ?? new(IsHot: false, LeaseHolders: []);
        bool isMissing = !isFound && !usage.IsNegative;
        string type = result.Type is EntryType.SortedSet ? "zset" : SnakeCase<EntryType>.Of(result.Type);
        IEnumerable<string> tags = usage.Tags.AsSpan().ToArray().Select(tag => Encoding.UTF8.GetString(tag.Span));
        return new KeyExplanation
        {
            Slot = slot,
            Owner = owner,
            FallbackNodes = [.. successors.Take(FallbackNodeCount)],
            Replicas = [.. successors.Take(replicaCount)],
            IsFound = isFound,
            IsStale = result.CacheStatus.IsStale,
            IsServedStale = result.CacheStatus is { IsStale: true, Kind: not CacheStatusKind.StaleAfterLoad },
            Version = result.Version,
            Age = isFound ? HybridClock.Between(result.Version, node.Clock.Now) : null,
            TimeToLive = ItemMapper.ToTimeSpan(result.TimeToLive),
            IsHot = usage.IsHot || router.LocalGroup.Inspector.IsHotCopy(key),
            LeaseHolders = usage.LeaseHolders,
            IsCachedAsNotFound = usage.IsNegative,
            MissCause = isMissing ? usage.MissCause : null,
            MissingFor = isMissing ? TimeSpan.FromSeconds(usage.MissingSeconds) : null,
            Type = hasValue ? type : null,
            Length = hasValue ? FileDescription.Decode(result.Value)?.Length ?? usage.Length : null,
            Tags = [.. TagList.Describe(tags)],
        };
    }

    private static Member GetServingMember(ClusterView view, int slot)
    {
        // The current owner has no link if it is this node, or is missing from this node's member list.
        Member owner = view.GetCurrentOwner(slot);
        if (view.FindLink(owner.Name) is null) return owner;

        view.ChooseTarget(slot, out MemberLink? target);
        return target?.Member ?? view.Self;
    }

    private int GetSlot(CacheKey key) => key.WithSlot(router.LocalGroup.SlotMapping).Slot;
}

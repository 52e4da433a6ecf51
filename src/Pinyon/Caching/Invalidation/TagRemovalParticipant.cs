using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Operations;
using Pinyon.Views;

namespace Pinyon.Invalidation;

/// <summary>
/// Executes the two phases of a <see cref="TagRemovalCoordinator"/> on a member or a client, and completes a removal
/// whose commit does not arrive.
/// </summary>
/// <param name="groups">The groups of the removal that this node has.</param>
/// <param name="views">The source of the current cluster view.</param>
/// <param name="node">The node's shared clocks and tasks.</param>
internal sealed class TagRemovalParticipant(LocalGroup[] groups, ViewPublisher views, NodeContext node)
{
    /// <summary>The check at which a member stops waiting for the sender, after three to six seconds.</summary>
    private const int LastCheck = 4;

    /// <summary>The least time between two checks of the prepared removals, in milliseconds.</summary>
    private const int CheckInterval = 1000;

    /// <summary>Executes another node's request.</summary>
    /// <param name="request">A request to prepare or to commit a removal.</param>
    /// <param name="findGroup">Returns the group with a name, or null if this node cannot store it.</param>
    /// <param name="views">The source of the current cluster view.</param>
    /// <param name="node">The node's shared clocks and tasks.</param>
    public static async ValueTask<PeerStatus> HandleAsync(
        PeerRequest request, Func<string, LocalGroup?> findGroup, ViewPublisher views, NodeContext node)
    {
        string[] names = [request.Group, .. GetStep(request).FurtherGroups];
        LocalGroup[] groups = [.. names.Select(findGroup).OfType<LocalGroup>()];
        var participant = new TagRemovalParticipant(groups, views, node);
        if (request.Operation is PeerOperation.CommitRemoval)
        {
            participant.Commit(request);
            return PeerStatus.Ok;
        }

        bool hasAllGroups = node.IsClient || groups.Length == names.Length;
        return await participant.PrepareAsync(request) && hasAllGroups ? PeerStatus.Ok : PeerStatus.NotFound;
    }

    /// <summary>Prepares a removal as far as possible, and returns whether this node confirms it.</summary>
    public async ValueTask<bool> PrepareAsync(PeerRequest request)
    {
        if (node.Clock.Now > request.Header.NotAfter) return false;

        // 1. Stop serving this node's copies, and let requests wait.
        ClusterView view = views.Current;
        RemovalStep step = GetStep(request);
        CacheKey tag = request.Items[0].Key;
        var upcoming = new UpcomingRemoval(step.Id, IsPrefix: false) { FurtherTags = step.FurtherTags };
        var item = new PeerItem(tag) { Detail = upcoming };
        foreach (LocalGroup group in groups)
        {
            if (group.Invalidator.Announce(item, request.Header.Clock) is not PeerStatus.Ok) return false;
            if (group.Watermarks.Prepared.Add(new PreparedRemoval(tag, step, view, node.Time.Now))) StartWatch(group);
        }

        // 2. Make sure that every other holder of a copy does the same. With another member list, the sender may not
        //    know all members.
        bool knowsAll = node.IsClient || (request.Header.RingChecksum == view.RingChecksum && !view.States.IsCutOff);
        var announcement = RemovalAnnouncement.ToAllMembers(step.Id, node.Clock.Next());
        await views.Clients.NotifyCachesAsync(request);
        if (!knowsAll || views.ReadLeases.GetUninformedHolders(announcement).Length > 0) return false;

        // 3. Hide the entries.
        foreach (LocalGroup group in groups)
        {
            PreparedRemoval? removal = group.Watermarks.Prepared.Find(step.Id);
            if (removal is null || !group.Invalidator.TryHide(removal, request.Header.NotAfter)) return false;
        }

        return true;
    }

    /// <summary>Raises the final watermark, and passes it on to the nodes that the sender may not know.</summary>
    public void Commit(PeerRequest request)
    {
        RemovalStep step = GetStep(request);
        var round = new InvalidationRound(step.Watermark, RelayMode.Never) { FurtherTags = step.FurtherTags };
        var item = new PeerItem(request.Items[0].Key) { Detail = round };
        foreach (LocalGroup group in groups)
        {
            ClusterView? before = group.Watermarks.Prepared.Find(step.Id)?.View;
            Complete(group, step.Id, item);
            if (before is null || before.RingChecksum == views.Current.RingChecksum || node.IsClient) continue;

            // A member that has joined meanwhile has received none of the hidden entries, but lacks their watermark.
            PeerHeader header = request.Header with { NotAfter = ulong.MaxValue };
            var secondRound = new PeerRequest(PeerOperation.RemoveTag, group.Name, header, [item]);
            foreach (MemberLink link in views.Current.Links.Except(before.Links))
            {
                node.Tasks.Observe(link.TrySendAsync(secondRound, views.OldViewTimeout));
            }
        }

        foreach (ClientNodeLink client in views.Clients.Links)
        {
            if (client.HasLocalCache) node.Tasks.Observe(client.NotifyAsync(request));
        }
    }

    private static void Complete(LocalGroup group, ulong id, PeerItem item)
    {
        var round = InvalidationRound.Of(item);
        round = round with { Announcement = RemovalAnnouncement.ToAllMembers(id, round.Watermark) };
        group.Invalidator.Apply(PeerOperation.RemoveTag, item with { Detail = round }, notAfter: ulong.MaxValue);
    }

    private static RemovalStep GetStep(PeerRequest request) => (RemovalStep)request.Items[0].Detail!;

    private void StartWatch(LocalGroup group) => node.Tasks.RunWithoutContext(() => WatchAsync(group));

    // Each member checks at its own interval, so the first one usually completes the removal for all.
    private async Task WatchAsync(LocalGroup group)
    {
        ulong jitter = StableHash.OfName(views.Current.Self.Name) % (CheckInterval / 2);
        var interval = TimeSpan.FromMilliseconds(CheckInterval + (int)jitter);
        PreparedRemovals prepared = group.Watermarks.Prepared;
        do
        {
            await Task.Delay(interval, node.TimeProvider, node.Tasks.Stopping);
            foreach (PreparedRemoval removal in prepared.All)
            {
                bool isOverdue = ++removal.Checks >= LastCheck;
                if (isOverdue && prepared.Find(removal.Id) is not null) await TakeOverAsync(removal);
            }
        }
        while (prepared.ContinuesWatch());

        async Task TakeOverAsync(PreparedRemoval removal)
        {
            try
            {
                if (!node.IsClient) await new Broadcaster(group, views, node).RepeatAsync(removal);
            }
            catch (CacheException)
            {
                // The members that were not reached are about to repeat the removal themselves.
            }

            if (prepared.Find(removal.Id) is null) return;
            var round = new InvalidationRound(node.Clock.Next()) { FurtherTags = removal.FurtherTags };
            Complete(group, removal.Id, new PeerItem(removal.Tag) { Detail = round });
        }
    }
}

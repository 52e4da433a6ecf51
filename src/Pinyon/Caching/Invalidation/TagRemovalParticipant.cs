using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Operations;
using Pinyon.Views;

namespace Pinyon.Invalidation;

/// <summary>
/// Executes the two phases of a <see cref="TagRemovalCoordinator"/> on a member or a client, and completes a removal
/// whose sender has failed between them.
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
    public static ValueTask<PeerStatus> HandleAsync(
        PeerRequest request, Func<string, LocalGroup?> findGroup, ViewPublisher views, NodeContext node)
    {
        string[] names = [request.Group, .. GetStep(request).FurtherGroups];
        LocalGroup[] groups = [.. names.Select(findGroup).OfType<LocalGroup>()];
        var participant = new TagRemovalParticipant(groups, views, node);
        if (request.Operation is PeerOperation.CommitRemoval)
        {
            participant.Commit(request);
            return new(PeerStatus.Ok);
        }

        // With another member list, the sender may not know all members.
        bool agrees = groups.Length == names.Length && request.Header.RingChecksum == views.Current.RingChecksum;
        return agrees || node.IsClient ? participant.PrepareAsync(request) : new(PeerStatus.NotFound);
    }

    /// <inheritdoc cref="PeerOperation.PrepareRemoval"/>
    public async ValueTask<PeerStatus> PrepareAsync(PeerRequest request)
    {
        if (node.Clock.Now > request.Header.NotAfter || !CanInformAllHolders()) return PeerStatus.NotFound;

        // 1. Stop serving the copies on this node and on its clients, and let requests wait.
        RemovalStep step = GetStep(request);
        CacheKey tag = request.Items[0].Key;
        var upcoming = new UpcomingRemoval(step.Id, IsPrefix: false) { FurtherTags = step.FurtherTags };
        foreach (LocalGroup group in groups)
        {
            if (group.Invalidator.Announce(new(tag) { Detail = upcoming }) is not PeerStatus.Ok)
            {
                return PeerStatus.NotFound;
            }

            if (group.Watermarks.Prepared.Add(new PreparedRemoval(tag, step, node.Time.Now))) StartWatch(group);
        }

        ulong preparedAt = node.Clock.Next();
        await views.Clients.NotifyCachesAsync(request);
        var announcement = RemovalAnnouncement.ToAllMembers(step.Id, preparedAt);
        if (views.ReadLeases.GetUninformedHolders(announcement).Length > 0) return PeerStatus.NotFound;

        // 2. Hide the entries.
        var item = new PeerItem(tag) { Detail = new InvalidationRound { FurtherTags = step.FurtherTags } };
        foreach (LocalGroup group in groups)
        {
            PeerResult result = group.Invalidator.Apply(PeerOperation.RemoveTag, item, request.Header.NotAfter);
            if (result.Status is not PeerStatus.Stored) return PeerStatus.NotFound;
        }

        return PeerStatus.Ok;
    }

    /// <inheritdoc cref="PeerOperation.CommitRemoval"/>
    public void Commit(PeerRequest request)
    {
        RemovalStep step = GetStep(request);
        var round = new InvalidationRound(step.Watermark)
        {
            FurtherTags = step.FurtherTags,
            Announcement = RemovalAnnouncement.ToAllMembers(step.Id, step.Watermark),
        };
        var item = new PeerItem(request.Items[0].Key) { Detail = round };
        foreach (LocalGroup group in groups) group.Invalidator.Apply(PeerOperation.RemoveTag, item, ulong.MaxValue);
        foreach (ClientNodeLink client in views.Clients.Links)
        {
            if (client.HasLocalCache && Understands(client)) node.Tasks.Observe(client.NotifyAsync(request));
        }
    }

    private static RemovalStep GetStep(PeerRequest request) => (RemovalStep)request.Items[0].Detail!;

    private static bool Understands(ClientNodeLink client) => client.Peer.Understands(RemovalStep.ProtocolVersion);

    private bool CanInformAllHolders() => !views.Current.States.IsCutOff
        && views.Clients.Links.All(static client => !client.HasLocalCache || Understands(client));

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
                if (++removal.Checks == LastCheck) node.Tasks.Observe(TakeOverAsync(removal));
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
            finally
            {
                prepared.Complete(removal.Id, node.Tasks);
            }
        }
    }
}

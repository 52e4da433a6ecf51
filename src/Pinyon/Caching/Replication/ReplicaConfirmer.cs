using Pinyon.Groups;
using Pinyon.Messages;
using Pinyon.Migration;
using Pinyon.Placement;
using Pinyon.Views;
using Pinyon.Views.Slots;

namespace Pinyon.Replication;

/// <summary>Finds out how many replicas have the acknowledged writes of a group, for Redis's WAIT.</summary>
/// <remarks>
/// Writes record nothing for this. Instead every owner answers for all its writes, so the result is a lower bound for
/// the writes of one client.
/// </remarks>
internal sealed class ReplicaConfirmer(
    GroupRegistry groups, ViewPublisher views, SlotCoordinator slots, NodeContext node)
    : IViewObserver
{
    private static readonly TimeSpan StreamTimeout = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(1);

    private long _lastOwnerFailedAt = long.MinValue;

    /// <summary>Asks all members how many replicas have the writes that they have acknowledged.</summary>
    /// <param name="group">The group's name.</param>
    /// <param name="since">The timestamp before the first write that matters to the caller.</param>
    /// <returns>The number of replicas, or null if a write may have been lost, so that a retry is futile.</returns>
    public async Task<int?> CountAsync(string group, long since)
    {
        ClusterView view = views.Current;
        var header = new PeerHeader(view.RingChecksum, node.Clock.Now, IsRedirected: false, NotAfter: 0);
        var request = new PeerRequest(PeerOperation.ConfirmReplicas, group, header, [default]);
        PeerResult[] results = await Task.WhenAll([HandleAsync(group), .. view.Links.Select(AskAsync)]);
        ReplicaConfirmation[] answers = [.. results.Select(static each => each.Detail).OfType<ReplicaConfirmation>()];

        double age = node.TimeProvider.GetElapsedTime(since).TotalMilliseconds;
        if (answers.Any(answer => answer.MillisecondsSinceLoss <= Math.Ceiling(age))) return null;
        bool coversAllSlots = answers.Sum(static answer => (long)answer.Slots) == SlotSet.All.Count;
        return coversAllSlots ? answers.Min(static answer => answer.Replicas) : 0;

        async Task<PeerResult> AskAsync(MemberLink link)
        {
            try
            {
                using PeerReply reply = await link.SendAsync(request, 4 * StreamTimeout, CancellationToken.None);
                return reply.Results[0];
            }
            catch (PeerException)
            {
                return default;
            }
        }
    }

    /// <summary>Answers a <see cref="PeerOperation.ConfirmReplicas"/>.</summary>
    public async Task<PeerResult> HandleAsync(string group)
    {
        SlotStates states = views.Current.States;
        ReplicationSender? sender = groups.Find(group)?.Replicas.Sender;
        int replicas = int.MaxValue;
        if (sender is not null && !states.Served.IsEmpty)
        {
            SlotSet[] copies = await Task.WhenAll(states.Recipients.Select(peer => FindCopiesAsync(sender, peer)));
            replicas = 0;
            while (ReplicaMonitor.FindLacking(states.Served, copies, replicas + 1).IsEmpty) replicas++;
        }

        long lostAt = Math.Max(Volatile.Read(ref _lastOwnerFailedAt), sender?.LastRejectedAt ?? long.MinValue);
        long sinceLoss = lostAt == long.MinValue ? long.MaxValue : node.Time.Now - lostAt;
        return new(PeerStatus.Ok) { Detail = new ReplicaConfirmation(states.Served.Count, replicas, sinceLoss) };
    }

    // An owner that fails takes the writes with it that it has not replicated yet.
    void IViewObserver.OnViewChanging(ClusterView before, ClusterView after)
    {
        bool hasOwnerFailed = before.States.Peers
            .Where(static peer => peer is { IsUp: true, Incoming.Any.IsEmpty: false })
            .Any(peer => after.States.FindPeer(peer.Member.Name) is not { IsUp: true } now || now.RunId != peer.RunId);
        if (hasOwnerFailed) Volatile.Write(ref _lastOwnerFailedAt, node.Time.Now);
    }

    // Returns the slots of which a member has all earlier writes. A write that it lacks is in its stream.
    private async Task<SlotSet> FindCopiesAsync(ReplicationSender sender, PeerSlots peer)
    {
        if (!peer.IsUp || sender.FindStream(peer.Member.Name) is not { } stream) return SlotSet.Empty;
        var deadline = Deadline.After(StreamTimeout, node.TimeProvider);
        for ((int, long) end = stream.GetEnd(); !stream.HasDelivered(end);)
        {
            if (deadline.Remaining == TimeSpan.Zero) return SlotSet.Empty;
            await Task.Delay(PollInterval, node.TimeProvider, CancellationToken.None);
        }

        return sender.GetSlots(peer) & slots.GetSyncedSlots(peer.Member.Name);
    }
}

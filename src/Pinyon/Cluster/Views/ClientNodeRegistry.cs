using System.Collections.Immutable;
using Pinyon.Messages;
using Pinyon.Placement;
using Pinyon.ReadLeases;

namespace Pinyon.Views;

/// <summary>
/// Tracks the clients that are connected to this member, and sends them topology changes, removals and messages.
/// </summary>
/// <remarks>Clients are not part of the <see cref="ClusterView"/>, so connecting changes no routing.</remarks>
internal sealed class ClientNodeRegistry(ViewPublisher views, NodeContext node)
{
    /// <summary>The time without a heartbeat after which a client's connection is closed.</summary>
    public static readonly TimeSpan HeartbeatTimeout = TimeSpan.FromSeconds(60);

    private ImmutableArray<ClientNodeLink> _links = [];
    private ClusterView? _sentView;

    public ImmutableArray<ClientNodeLink> Links => _links;

    public ClientNodeLink Add(string name, IPeer client)
    {
        GrantedReadLease lease = views.ReadLeases.Add(name, isClient: true);
        var link = new ClientNodeLink(client, lease, node);
        lease.Link = link;
        ImmutableInterlocked.Update(ref _links, links => links.Add(link));
        link.MarkUninformed();
        return link;
    }

    public void Remove(ClientNodeLink link)
    {
        // Close the link first, so that no removal counts on an announcement that has skipped it.
        link.Close();
        ImmutableInterlocked.Update(ref _links, links => links.Remove(link));
    }

    /// <summary>Answers a <see cref="PeerOperation.GetTopology"/> request.</summary>
    /// <param name="sender">The sender's link, or null for a client that is only discovering the members.</param>
    /// <param name="request">The request.</param>
    public PeerResult HandleHeartbeat(ClientNodeLink? sender, PeerRequest request)
    {
        sender?.OnHeartbeat(request.Header.UsesNearCache);
        return CreateTopology() is { } topology
            ? new PeerResult(PeerStatus.Ok) { Detail = topology }
            : new PeerResult(PeerStatus.NotFound);
    }

    /// <summary>Passes a request on to all clients. See <see cref="ClientNodeLink.NotifyAsync"/>.</summary>
    public Task NotifyAllAsync(PeerRequest request) => Task.WhenAll(_links.Select(link => link.NotifyAsync(request)));

    /// <summary>Passes one step of a removal on to the clients that have local caches.</summary>
    public Task NotifyCachesAsync(PeerRequest request) =>
        Task.WhenAll(_links.Where(link => link.HasLocalCache).Select(link => link.NotifyAsync(request)));

    /// <summary>Sends the current topology to all clients, which reply when they route by it.</summary>
    public Task SendTopologyAsync()
    {
        _sentView = views.Current;
        if (_links.IsEmpty || CreateTopology() is not { } topology) return Task.CompletedTask;
        var ping = PeerRequest.CreatePing(node.Clock.Now);
        return NotifyAllAsync(ping with
        {
            Operation = PeerOperation.UpdateTopology,
            Header = ping.Header with { Sender = views.Current.Self.Name },
            Items = [new PeerItem { Detail = topology }],
        });
    }

    /// <summary>Sends a changed topology, and disconnects the clients that have vanished.</summary>
    public void Tick()
    {
        if (_sentView != views.Current) node.Tasks.Observe(SendTopologyAsync());
        foreach (ClientNodeLink link in _links)
        {
            if (link.Silence > HeartbeatTimeout) Remove(link);
        }
    }

    // Returns null while this node is joining or cut off, because it does not know the current owners.
    private Topology? CreateTopology()
    {
        ulong clock = node.Clock.Next();
        ClusterView view = views.Current;
        if (view.States.IsJoining || view.States.IsCutOff) return null;
        IEnumerable<(Member, SlotSet)> displaced = view.States.Peers
            .Select(peer => GetDisplaced(peer.Member, peer.Served))
            .Prepend(GetDisplaced(view.Self, view.ServedSlots))
            .Where(each => !each.Slots.IsEmpty);
        return new Topology(clock, view.RingChecksum, views.LocalState.IsLeaving, view.Members, [.. displaced])
        {
            Outdated = view.States.Outdated,
        };

        (Member Owner, SlotSet Slots) GetDisplaced(Member owner, SlotSet served) =>
            (owner, served - view.Slots.SlotsAtRank(view.Slots.Members.IndexOf(owner.Name), rank: 0));
    }
}

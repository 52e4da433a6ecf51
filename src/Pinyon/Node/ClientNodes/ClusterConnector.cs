using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Pinyon.Diagnostics;
using Pinyon.Messages;
using Pinyon.Placement;
using Pinyon.Views;
using Pinyon.Views.Slots;

namespace Pinyon.ClientNodes;

/// <summary>Keeps a client connected to every member, and builds its cluster view from their topologies.</summary>
/// <param name="discovery">Finds the members while the client reaches none.</param>
/// <param name="membership">The provider that <paramref name="views"/> watches.</param>
/// <param name="views">Publishes the client's cluster view.</param>
/// <param name="node">The shared services of this node.</param>
internal sealed class ClusterConnector(
    ServerDiscovery discovery, MutableMembership membership, ViewPublisher views, NodeContext node)
    : IClusterConnector
{
    // A client is a node that its own member list omits, so the ordinary router sends all its requests to members. This
    // class takes the place of the membership provider and of the slot state machine:
    //
    //   client                                       member
    //   GetTopology, at a configured address ──────► the members, and the slots that are displaced
    //   GetTopology, to each member, every 10 s ───► the same; keeps the connection open
    //   routes by the new topology ◄──────────────── UpdateTopology, whenever the member's view changes
    //
    // While members disagree, the client follows the member list that most of them have. If members dispute a slot's
    // owner, the client follows the member that has the fewest such disputes.

    /// <summary>How long a member may take to answer a heartbeat, and a host name to resolve.</summary>
    public static readonly TimeSpan ReplyTimeout = TimeSpan.FromSeconds(2);

    /// <summary>The attempts at startup. The first TLS handshake of a process can exceed the connect timeout.</summary>
    private const int StartAttempts = 3;

    /// <summary>The maximum rounds of heartbeats in one refresh. The replies of a round can add members.</summary>
    private const int MaxRounds = 3;

    private static readonly TimeSpan HeartbeatInterval = TimeSpan.FromSeconds(10);

    /// <summary>The time between attempts while no member answers, or a member has another topology.</summary>
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(1);

    /// <summary>The time between attempts at the start of an outage, while requests wait for the connection.</summary>
    private static readonly TimeSpan EarlyRetryInterval = TimeSpan.FromMilliseconds(150);

    /// <summary>The time between searches for port forwards while only some members are reachable.</summary>
    private static readonly TimeSpan ForwardSearchInterval = TimeSpan.FromSeconds(5);

    private readonly ForwardSelector _forwards = new(discovery, node);
    private readonly ConditionalWeakTable<MemberLink, ServerState> _servers = [];
    private readonly OrderedLock _lock = new();
    private Task? _refresh;
    private Task _update = Task.CompletedTask;
    private long _refreshedAt;
    private long _runningAt = node.Time.Now;
    private Task _refreshAfterFreeze = Task.CompletedTask;
    private volatile string? _lastError;
    private Task _forwardSearch = Task.CompletedTask;
    private long? _forwardSearchAt;

    public IPeerHandler Handler { get; set; } = null!;

    public bool IsConnected => views.Current.Links.Any(link => link.State is not LinkState.Down
        && GetState(link) is { Topology: not null } server
        && !HasPassed(2 * HeartbeatInterval, server.AskedAt));

    private IEnumerable<Topology> Topologies => views.Current.Links
        .Where(link => link.State is not LinkState.Down)
        .Select(link => GetState(link).Topology)
        .OfType<Topology>();

    private StartGate StartGate => views.LocalState.StartGate;

    /// <summary>Connects to the members. If that fails, requests are refused until a later attempt succeeds.</summary>
    public async Task StartAsync(CancellationToken cancellationToken)
    {
        for (int attempt = 0; attempt < StartAttempts && !Topologies.Any(); attempt++)
        {
            await RefreshAsync().WaitAsync(cancellationToken);
        }

        await SearchForwardsIfDueAsync().WaitAsync(cancellationToken);
    }

    /// <summary>Releases the read leases, so that writers need not wait for them after the client's exit.</summary>
    public Task LeaveAsync()
    {
        views.LocalState.IsLeaving = true;
        MemberLink[] links = [.. views.Current.Links.Where(link => link.State is LinkState.Open)];
        return Task.WhenAll(links.Select(link => link.TrySendAsync(CreateHeartbeat(link), LinkProber.PingTimeout)));
    }

    [SuppressMessage("Usage", "MA0100", Justification = OrderedLock.TaskOutlivesLock)]
    public Task RefreshAsync()
    {
        using (_lock.Enter()) return _refresh = _refresh is { IsCompleted: false } ? _refresh : RunRefreshAsync();
    }

    public Member ApplyForward(Member member) => _forwards.Apply(member);

    public void OnDisconnected(MemberLink link) => _servers.Remove(link);

    /// <summary>Handles a member's <see cref="PeerOperation.UpdateTopology"/>.</summary>
    public Task OnTopologyAsync(string member, Topology topology) =>
        views.Current.FindLink(member) is { } link ? RecordAsync(link, GetState(link), topology) : Task.CompletedTask;

    /// <summary>
    /// Repeats a failed attempt to connect if this process has been frozen since, because the outage may be over.
    /// </summary>
    [SuppressMessage("Usage", "MA0100", Justification = OrderedLock.TaskOutlivesLock)]
    public Task CatchUpAsync()
    {
        using (_lock.Enter())
        {
            bool wasFrozen = HasPassed(2 * RetryInterval, _runningAt);
            _runningAt = node.Time.Now;
            if (wasFrozen && StartGate.Obstacle is not null) _refreshAfterFreeze = RefreshAfterAsync(_refresh!);
            return _refreshAfterFreeze;
        }

        async Task RefreshAfterAsync(Task interrupted)
        {
            await Task.WhenAny(interrupted);
            await RefreshAsync();
        }
    }

    public void Tick()
    {
        node.Tasks.Observe(CatchUpAsync());
        if (_refresh is not { IsCompleted: true }) return;
        _ = SearchForwardsIfDueAsync();
        bool isServing = StartGate.IsOpen && IsConnected;
        TimeSpan interval = StartGate.Phase is NodePhase.Reconnecting ? EarlyRetryInterval : RetryInterval;
        bool isRetryDue = !isServing && HasPassed(interval, _refreshedAt);
        if (isRetryDue || views.Current.Links.Any(IsHeartbeatDue)) node.Tasks.Observe(RefreshAsync());
    }

    private async Task RunRefreshAsync()
    {
        Activity.Current = null;
        await IoThread.LeaveAsync(); // Leave the caller's lock.

        // 1. Ask the known members.
        for (int round = 0; round < MaxRounds; round++)
        {
            await Task.WhenAll(views.Current.Links.Where(IsHeartbeatDue).Select(SendHeartbeatAsync));
        }

        // 2. If none answers, all of them may have been replaced.
        string? problem = Topologies.Any() ? null : await DiscoverAsync();
        _refreshedAt = node.Time.Now;

        // 3. Admit or refuse requests.
        bool wasRefusing = StartGate.Obstacle is not null;
        if (problem is null)
        {
            string localCache = views.LocalState.HasLocalCache ? "on" : "off";
            if (!StartGate.IsOpen) NodeLog.ClientConnected(node.Logger, views.Current.Members.Length, localCache);
            StartGate.BecomeConnected();
        }
        else
        {
            if (!wasRefusing && !views.LocalState.IsLeaving) NodeLog.ClientDisconnected(node.Logger, problem);
            StartGate.BecomeBlocked(problem);
        }
    }

    // Returns a sentence that says why no member can be reached, or null.
    private async Task<string?> DiscoverAsync()
    {
        (ServerAnswer? answer, string? problem) = await discovery.DiscoverAsync(CreateHeartbeat(link: null));
        if (answer is null) return problem;

        await _forwards.SelectAsync(answer, CreateHeartbeat(link: null));
        await UpdateViewAsync(answer.Topology);
        await Task.WhenAll(views.Current.Links.Select(SendHeartbeatAsync));
        if (Topologies.Any()) return null;
        return $"A server has listed the members, but {_lastError?.TrimEnd('.') ?? "none of them is ready"}; every "
            + "server must accept this application at the address that the server advertises (--advertise).";
    }

    // Returns the latest search. It runs apart from the refresh, for which requests may wait.
    [SuppressMessage("Usage", "MA0100", Justification = OrderedLock.TaskOutlivesLock)]
    private Task SearchForwardsIfDueAsync()
    {
        using (_lock.Enter())
        {
            bool isRecent = _forwardSearchAt is { } startedAt && !HasPassed(ForwardSearchInterval, startedAt);
            if (isRecent || !_forwardSearch.IsCompleted) return _forwardSearch;
            if (views.Current.Links.All(link => link.State is LinkState.Open) || !IsConnected) return _forwardSearch;
            _forwardSearchAt = node.Time.Now;
            _forwardSearch = SearchAsync();
            node.Tasks.Observe(_forwardSearch);
            return _forwardSearch;
        }

        async Task SearchAsync()
        {
            await IoThread.LeaveAsync(); // Leave the caller's lock.
            if (!await _forwards.SearchAsync(views.Current, CreateHeartbeat(link: null))) return;
            await UpdateViewAsync(discovered: null);
            await Task.WhenAll(views.Current.Links.Select(SendHeartbeatAsync));
        }
    }

    private bool IsHeartbeatDue(MemberLink link)
    {
        if (link.State is LinkState.Down) return false; // The link pings the member until it recovers.
        ServerState server = GetState(link);
        bool agrees = server.Topology?.RingChecksum == views.Current.RingChecksum;
        return server.AskedAt == 0 || HasPassed(agrees ? HeartbeatInterval : RetryInterval, server.AskedAt);
    }

    private async Task SendHeartbeatAsync(MemberLink link)
    {
        ServerState server = GetState(link);
        try
        {
            if (link.State is LinkState.Down) await link.ProbeAsync();
            using PeerReply reply = await link.SendAsync(CreateHeartbeat(link), ReplyTimeout, CancellationToken.None);
            if (reply.Results[0].Detail is Topology topology) await RecordAsync(link, server, topology);
        }
        catch (PeerException failure)
        {
            _lastError = failure.Message;
            await UpdateViewAsync(discovered: null);
        }

        server.AskedAt = node.Time.Now;
    }

    // A heartbeat without a local cache ends the read lease at the member, so it must end here first.
    private PeerRequest CreateHeartbeat(MemberLink? link)
    {
        bool hasLocalCache = views.LocalState.HasLocalCache && !views.LocalState.IsLeaving;
        if (!hasLocalCache) link?.HeldReadLeases.Release();
        var ping = PeerRequest.CreatePing(node.Clock.Now);
        return ping with
        {
            Operation = PeerOperation.GetTopology,
            Header = ping.Header with { UsesNearCache = hasLocalCache },
            Items = [default],
        };
    }

    private Task RecordAsync(MemberLink link, ServerState server, Topology topology)
    {
        using (_lock.Enter())
        {
            if (server.Topology?.Clock > topology.Clock) return Task.CompletedTask;
            server.Topology = topology;
            link.RecordStatus(new SlotStatus(link.Member.RunId) { IsLeaving = topology.IsLeaving });
        }

        return UpdateViewAsync(discovered: null);
    }

    // Publishes the topology that the members agree on, or else the discovered one. Updates run one at a time.
    [SuppressMessage("Usage", "MA0100", Justification = OrderedLock.TaskOutlivesLock)]
    private Task UpdateViewAsync(Topology? discovered)
    {
        using (_lock.Enter()) return _update = UpdateAsync(_update);

        async Task UpdateAsync(Task previous)
        {
            await Task.WhenAny(previous);
            await IoThread.LeaveAsync(); // Leave the caller's lock.
            if (views.IsDisposed || (ChooseTopology() ?? discovered) is not { } topology) return;

            IEnumerable<PeerSlots> owners =
                topology.DisplacedSlots.Select(each => new PeerSlots(each.Owner, IsUp: true) { Served = each.Slots });
            await views.PublishStatesAsync(new SlotStates(SlotSet.Empty, SlotSet.Empty) { Peers = [.. owners] });
            membership.Set(topology.Members.Select(ApplyForward));
            await views.RefreshAsync();
        }
    }

    private Topology? ChooseTopology()
    {
        Dictionary<string, Topology> votes = [];
        foreach (MemberLink link in views.Current.Links.Where(link => link.State is not LinkState.Down))
        {
            if (GetState(link).Topology is { } topology) votes[link.Member.Name] = topology;
        }

        return votes
            .GroupBy(vote => vote.Value.RingChecksum)
            .MaxBy(ring => (ring.Count(vote => !vote.Value.IsLeaving), ring.First().Value.Members.Length))
            ?.MaxBy(vote => (-CountDisputes(vote.Key, vote.Value), vote.Value.Clock))
            .Value;

        // A member that has been cut off names itself as the owner, and is in dispute with all other members.
        int CountDisputes(string name, Topology topology) =>
            votes.Count(other => other.Value.Outdated.Contains(name) || topology.Outdated.Contains(other.Key));
    }

    private bool HasPassed(TimeSpan interval, long since) => node.Time.Now - since >= interval.TotalMilliseconds;

    private ServerState GetState(MemberLink link) => _servers.GetValue(link, static _ => new ServerState());

    /// <summary>The client's knowledge of one member since their connection opened.</summary>
    private sealed class ServerState
    {
        public Topology? Topology { get; set; }

        /// <summary>When the last heartbeat ended, in monotonic milliseconds, or 0 if none has.</summary>
        public long AskedAt { get; set; }
    }
}

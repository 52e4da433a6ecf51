using Pinyon.Diagnostics;

namespace Pinyon.Views;

/// <summary>Decides when a starting node may join its cluster, or found one. This class is not thread-safe.</summary>
/// <remarks>
/// Until then, the node owns no slots, and the members serve all keys without it. A late join is therefore an ordinary
/// join, in which a slot is served only after its entries have arrived. Members that are waiting too count toward the
/// minimum, so that a cluster can start from nothing.
/// </remarks>
/// <param name="views">Publishes the cluster view.</param>
/// <param name="minMembers">The number of slot owners, including this node, that must answer.</param>
/// <param name="probe">Probes the addresses from discovery, or is null if the transport cannot.</param>
/// <param name="node">The shared services of this node.</param>
internal sealed class JoinCondition(ViewPublisher views, int minMembers, IAddressProbe? probe, NodeContext node)
{
    // The rule follows Akka Cluster Bootstrap. The minimum of members must answer a ping. If one of them has joined,
    // this node joins too. Otherwise it would found a cluster, so it first probes the other addresses from discovery
    // for signs of a running one:
    //
    // * If a node of this cluster is incompatible with this one, founding waits until that node is gone.
    // * If some addresses answer, and all of them with another cluster name, this node's name is probably the mistake.
    // * If an address refuses the credentials, founding needs a majority of all addresses.
    // * If an address is silent, or has a node that does not answer as a member yet, founding waits for a bounded time.
    //   So it does for a host name that does not resolve, unless a minimum above 1 has been met without that host.
    //
    // An address that refuses the connection has no running node, so a cold start does not wait. Discovery can report a
    // FoundingObstacle of its own, as long as it has no list of addresses.
    //
    // A registry of all processes replaces these guesses. Founding then waits until each registered process answers,
    // without a time limit.

    /// <summary>The average time between two pings of a waiting node, however many members there are.</summary>
    private static readonly TimeSpan PingInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>The time between probes while only their results keep this node from founding a cluster.</summary>
    private static readonly TimeSpan ProbeInterval = TimeSpan.FromSeconds(2);

    /// <summary>The time between probes while members are missing. These probes only explain the wait.</summary>
    private static readonly TimeSpan ShortageProbeInterval = TimeSpan.FromSeconds(10);

    /// <summary>How long founding waits for addresses at which a cluster may be running.</summary>
    private static readonly TimeSpan FoundingTimeout = TimeSpan.FromSeconds(60);

    private static readonly TimeSpan BriefTimeout = TimeSpan.FromSeconds(5);

    private readonly TaskCompletionSource<string> _incompatibility =
        new(TaskCreationOptions.RunContinuationsAsynchronously);

    private ProbedAddress[] _probed = [];
    private long _probedAt = int.MinValue;
    private long? _foundingDeadline;
    private long? _overdueAt;
    private bool _wasRefused;
    private bool _hasTimedOut;

    /// <summary>Completes with the obstacle when incompatible members first keep this node from joining.</summary>
    public Task<string> Incompatibility => _incompatibility.Task;

    /// <summary>Tests this node's own entry in a member list, or is null if the node has announced itself.</summary>
    public OwnAddressCheck? OwnAddress { get; init; }

    private IDiscovery Discovery => views.LocalState.Discovery;

    /// <summary>Returns true if this node may join. Otherwise gives the <see cref="StartGate"/> the reason.</summary>
    public async Task<bool> CheckAsync(CancellationToken cancellationToken)
    {
        if (await FindObstacleAsync(cancellationToken) is not { } obstacle) return true;
        views.LocalState.StartGate.BecomeBlocked(obstacle);
        return false;
    }

    /// <summary>Repeats a failed <see cref="CheckAsync"/> until it succeeds.</summary>
    public async Task WaitAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            await WaitForNextCheckAsync(cancellationToken);
            if (!await CheckAsync(cancellationToken)) continue;
            if (views.Current.CountLinks(LinkState.Down) == 0) return;

            // A network that has just come up may reach the remaining members a moment later. Joining without them
            // would take over their slots.
            await Task.Delay(LinkProber.PingTimeout, node.TimeProvider, cancellationToken);
            if (await CheckAsync(cancellationToken)) return;
        }
    }

    /// <summary>
    /// Waits a few seconds for a delayed join, unless a minimum of members is set. Scripts use a server as soon as its
    /// client ports are open, and a member that is still starting can look silent for a moment.
    /// </summary>
    public async Task WaitBrieflyAsync(CancellationToken cancellationToken)
    {
        if (minMembers > 1) return;
        await Task.WhenAny(views.LocalState.StartGate.Opened, Incompatibility)
            .CompletesWithinAsync(BriefTimeout, node.TimeProvider, cancellationToken);
    }

    /// <summary>Returns an address that keeps this node from founding a cluster, or null.</summary>
    /// <param name="answered">The members that answer this node's pings.</param>
    /// <param name="mayWait">Whether to wait for addresses at which a cluster may be running.</param>
    private ProbedAddress? FindBlockingAddress(List<MemberLink> answered, bool mayWait)
    {
        string[] founders = [views.Current.Self.Name, .. answered.Select(link => link.Member.Name)];
        ILookup<AddressState, ProbedAddress> byState = _probed.ToLookup(address => address.State);
        if (byState[AddressState.Incompatible].FirstOrDefault() is { } incompatible) return incompatible;

        ProbedAddress[] nonMembers = [.. byState[AddressState.Answers].ExceptBy(founders, address => address.NodeName)];
        int accepting = founders.Length + nonMembers.Length;
        if (accepting == 1 && byState[AddressState.OtherCluster].FirstOrDefault() is { } foreign) return foreign;

        bool hasMajority = accepting > _probed.Count(address => address.State is not AddressState.Answers);
        if (!hasMajority && byState[AddressState.RefusesCredentials].FirstOrDefault() is { } refusing) return refusing;

        IEnumerable<ProbedAddress> unresolved = minMembers == 1 ? byState[AddressState.Unresolved] : [];
        return mayWait ? byState[AddressState.Silent].Concat(nonMembers).Concat(unresolved).FirstOrDefault() : null;
    }

    private static FoundingObstacle Describe(ProbedAddress awaited)
    {
        string cause = awaited.State switch
        {
            AddressState.Silent => $"{awaited.Address} is silent",
            AddressState.Unresolved => $"the host name {awaited.Address.Host} does not resolve",
            _ => $"the node at {awaited.Address} does not answer as a member",
        };
        return new(cause, "If the wait lasts, check that the peer ports are reachable.") { HasTimeout = true };
    }

    // Only the reply of a member that has joined opens its link.
    private static bool HasJoined(MemberLink link) => link.State is LinkState.Open;

    // Ends early when discovery has found the minimum of members.
    private async Task WaitForNextCheckAsync(CancellationToken cancellationToken)
    {
        int members = views.Current.Members.Length;
        for (int i = 0; i < members; i++)
        {
            await Task.Delay(PingInterval, node.TimeProvider, cancellationToken);
            if (members < minMembers && views.Current.Members.Length >= minMembers) return;
        }
    }

    private async Task<string?> FindObstacleAsync(CancellationToken cancellationToken)
    {
        if (Discovery.ConflictingMember is { } namesake)
        {
            return ReportDelay(NameConflictException.DescribeSeparation(namesake));
        }

        if (OwnAddress is not null && await OwnAddress.FindObstacleAsync(cancellationToken) is { } unreached)
        {
            return ReportDelay(unreached);
        }

        FoundingObstacle? unsettled = Discovery.FoundingObstacle;
        if (minMembers == 1 && probe is null) return Report(unsettled);

        // 1. Ping the members, over the connections that the join needs anyway. The list may have just settled.
        await views.RefreshAsync();
        ClusterView view = views.Current;
        List<MemberLink> answered = await PingMembersAsync(view).WaitAsync(cancellationToken);
        int reached = view.Members.Length - view.Links.Length + answered.Count;
        string? shortage = minMembers > 1 && reached < minMembers ? DescribeShortage(reached) : null;

        // 2. Join an established cluster, unless this node understands none of its members.
        string? incompatibility = view.Links.Select(link => link.Incompatibility).FirstOrDefault(each => each != null);
        if (incompatibility is not null && !answered.Exists(HasJoined)) return ReportIncompatibility(incompatibility);
        if (Discovery.Registry is { } registry)
        {
            return await CheckRegistryAsync(registry, answered, cancellationToken) ?? shortage;
        }

        if (answered.Exists(HasJoined)) return shortage;
        if (shortage is null && Report(unsettled) is { } obstacle) return obstacle;
        if (probe is null) return shortage;

        // 3. Probe the other addresses at intervals, and always before founding a cluster.
        bool mayWait = shortage is null;
        bool wouldFound = mayWait && FindBlockingAddress(answered, mayWait) is null;
        TimeSpan interval = shortage is null ? ProbeInterval : ShortageProbeInterval;
        if (wouldFound || node.Time.Now - _probedAt >= interval.TotalMilliseconds)
        {
            IEnumerable<HostPort> skipped = answered.Select(link => link.Member.Address);
            _probed = await probe.ProbeAddressesAsync(view.Self.Address, ListAddresses(), skipped, cancellationToken);
            _probedAt = node.Time.Now;

            // Of nodes that start together, one can open its port between the ping and the probe.
            if (mayWait && FindBlockingAddress(answered, mayWait) is { State: AddressState.Answers })
            {
                answered = await PingMembersAsync(view).WaitAsync(cancellationToken);
                if (answered.Count + 1 < minMembers) return DescribeShortage(answered.Count + 1);
                if (answered.Exists(HasJoined)) return null;
            }
        }

        return FindBlockingAddress(answered, mayWait) switch
        {
            null => shortage,
            { State: AddressState.Incompatible } other =>
                ReportIncompatibility($"{other.Address} answers, but {other.RefusalReason}."),
            { State: AddressState.OtherCluster } foreign => ReportDelay(
                $"Only nodes of another cluster answer this node ({foreign.Address}: {foreign.RefusalReason}), so it "
                + $"founds no cluster. Correct {node.DescribeOption("ClusterName")}, or the addresses of the members."),
            { State: AddressState.RefusesCredentials } refusing => ReportRefusal(refusing),
            var awaited => Report(Describe(awaited)),
        };
    }

    private async Task<string?> CheckRegistryAsync(
        IMemberRegistry registry, List<MemberLink> answered, CancellationToken cancellationToken)
    {
        string? obstacle = answered.Exists(HasJoined)
            ? await FindUnreadyMemberAsync(registry, cancellationToken)
            : registry.FindFoundingObstacle([.. answered.Select(link => link.Member.Address)]);
        return obstacle is null ? null : ReportDelay(obstacle);
    }

    private string ReportDelay(string obstacle)
    {
        if (_overdueAt is null) NodeLog.JoinDelayed(node.Logger, obstacle);
        CheckOverdue();
        return obstacle;
    }

    // An application works without its cache, so an obstacle without a time limit must not keep it out of service.
    private void CheckOverdue()
    {
        _overdueAt ??= node.Time.Now + (long)FoundingTimeout.TotalMilliseconds;
        if (node.Time.Now >= _overdueAt) views.LocalState.StartGate.IsOverdue = true;
    }

    // A running member that does not trust this node yet would count as down, and both would serve its slots.
    private async Task<string?> FindUnreadyMemberAsync(IMemberRegistry registry, CancellationToken cancellationToken)
    {
        ClusterView view = views.Current;
        HostPort[] unknown = [.. registry.ReportedAddresses.Except(view.Members.Select(member => member.Address))];
        if (unknown.Length == 0 || probe is null) return null;
        if (FindRunning() is null || node.Time.Now - _probedAt >= ProbeInterval.TotalMilliseconds)
        {
            _probed = await probe.ProbeAddressesAsync(view.Self.Address, unknown, skipped: [], cancellationToken);
            _probedAt = node.Time.Now;
        }

        return FindRunning() is { } running
            ? $"This node and the member at {running.Address} have not accepted each other yet. Check that both can "
                + $"use the database, and open the TCP ports {running.Address} and {view.Self.Address} between them."
            : null;

        ProbedAddress? FindRunning() => Array.Find(_probed, each => unknown.Contains(each.Address) && each.State switch
        {
            AddressState.Answers => !view.Members.Any(member => member.Name == each.NodeName),
            var state => state is AddressState.RefusesCredentials,
        });
    }

    // Returns the members that answer. Stops waiting once they suffice to join an established cluster.
    private async Task<List<MemberLink>> PingMembersAsync(ClusterView view)
    {
        int needed = minMembers - (view.Members.Length - view.Links.Length);
        List<MemberLink> answered = [];
        List<Task<MemberLink?>> pings = [.. view.Links.Select(PingAsync)];
        while (pings.Count > 0 && !(answered.Count >= needed && answered.Exists(HasJoined)))
        {
            Task<MemberLink?> ping = await Task.WhenAny(pings);
            pings.Remove(ping);
            if (await ping is { } link) answered.Add(link);
        }

        return answered;
    }

    private async Task<MemberLink?> PingAsync(MemberLink link)
    {
        TimeSpan timeout = LinkProber.PingTimeout + link.GracePeriod;
        return await link.TestStatusAsync(timeout) ? link : null;
    }

    // Only the nodes that this node contacts are heard. Otherwise anyone could keep it unready by connecting to it.
    private IEnumerable<HostPort> ListAddresses() => views.Current.Links
        .OrderBy(link => link.RefusesConnections)
        .Select(link => link.Member.Address)
        .Concat(Discovery.ContactAddresses);

    private string ReportIncompatibility(string cause)
    {
        string obstacle = $"This node cannot understand the running members of its cluster. {cause} "
            + ProtocolVersions.Remedy;
        if (_incompatibility.TrySetResult(obstacle)) NodeLog.NotJoined(node.Logger, obstacle);
        _foundingDeadline = null;
        CheckOverdue();
        return obstacle;
    }

    private string ReportRefusal(ProbedAddress refusing)
    {
        string obstacle = "No majority of the discovered addresses shares this node's peer credentials "
            + $"({refusing.Address}: {refusing.RefusalReason}). Give all nodes the same peer secret, or certificates "
            + "from the same CA.";
        if (!_wasRefused) NodeLog.NotJoined(node.Logger, obstacle);
        _wasRefused = true;
        _foundingDeadline = null;
        return obstacle;
    }

    /// <summary>Returns the reason for waiting, or null without an obstacle and once the wait has timed out.</summary>
    private string? Report(FoundingObstacle? obstacle)
    {
        if (obstacle is null) return null;
        string reason = $"No member that answers has joined a cluster, and {obstacle.Cause}. A cluster may be running";
        if (!obstacle.HasTimeout) return ReportDelay($"{reason}, so this node founds none. {obstacle.Advice}");

        string wait = $"{reason} there, so this node waits up to {FoundingTimeout.TotalSeconds:0} s before it founds a "
            + $"new one. {obstacle.Advice}";
        if (minMembers == 1) CheckOverdue();
        if (_foundingDeadline is null) NodeLog.JoinDelayed(node.Logger, wait);
        _foundingDeadline ??= node.Time.Now + (long)FoundingTimeout.TotalMilliseconds;
        if (node.Time.Now < _foundingDeadline) return wait;

        if (!_hasTimedOut) NodeLog.FoundingWaitTimedOut(node.Logger, obstacle.Cause);
        _hasTimedOut = true;
        return null;
    }

    private string DescribeShortage(int reached)
    {
        string option = node.DescribeOption(nameof(PinyonNodeOptions.MinMembers));
        return $"This node reaches {reached} of the {minMembers} members that {option} asks for. Start more members, "
            + "and let discovery list unready pods too (in Kubernetes, publishNotReadyAddresses: true). "
            + (Discovery.Problem ?? "Check that the members' peer ports are reachable.");
    }
}

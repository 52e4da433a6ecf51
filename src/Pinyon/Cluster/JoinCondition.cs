using Pinyon.Diagnostics;
using Pinyon.Messages;

namespace Pinyon.Cluster;

/// <summary>
/// Decides when a starting node may join its cluster: its minimum of members answers, and its credentials are not
/// refused by every node that answers. This class is not thread-safe.
/// </summary>
/// <remarks>
/// Until then, the node owns no slots, and the members serve all keys without it. A late join is therefore an ordinary
/// join, in which a slot is served only after its entries have arrived. Members that are waiting too count toward the
/// minimum, so that a cluster can start from nothing.
/// </remarks>
/// <param name="views">Publishes the cluster view.</param>
/// <param name="minMembers">The number of slot owners, including this node, that must answer.</param>
/// <param name="credentials">Tests this node's credentials, or is null if the transport has none.</param>
/// <param name="node">The shared services of this node.</param>
internal sealed class JoinCondition(
    ViewPublisher views, int minMembers, ICredentialProbe? credentials, NodeContext node)
{
    private static readonly TimeSpan CheckInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>The time between tests of the credentials. Each test opens a connection to every known node.</summary>
    private static readonly TimeSpan CredentialCheckInterval = TimeSpan.FromSeconds(2);

    /// <summary>
    /// How long a refusal of the credentials counts unless a member answers. After the credentials were corrected, the
    /// membership provider needs this time to find the members.
    /// </summary>
    private static readonly TimeSpan RefusalLifetime = TimeSpan.FromSeconds(15);

    private string? _refusal;
    private long _refusalExpiresAt;
    private long _nextCredentialCheckAt;

    /// <summary>Returns true if this node may join. Otherwise gives the <see cref="StartGate"/> the reason.</summary>
    public async Task<bool> CheckAsync(CancellationToken cancellationToken)
    {
        if (await FindObstacleAsync(cancellationToken) is not { } obstacle) return true;
        node.StartGate.Refuse(obstacle);
        return false;
    }

    /// <summary>Repeats a failed <see cref="CheckAsync"/> until it succeeds.</summary>
    public async Task WaitAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            await Task.Delay(CheckInterval, node.TimeProvider, cancellationToken);
            if (!await CheckAsync(cancellationToken)) continue;
            if (views.Current.CountLinks(LinkState.Down) == 0) return;

            // A network that has just come up may reach the remaining members a moment later. Joining without them
            // would take over their slots.
            await Task.Delay(LinkProber.PingTimeout, node.TimeProvider, cancellationToken);
            if (await CheckAsync(cancellationToken)) return;
        }
    }

    private async Task<string?> FindObstacleAsync(CancellationToken cancellationToken)
    {
        ClusterView view = views.Current;
        MemberLink[] others = [.. view.Links];
        int reached = view.Members.Length - others.Length;
        if (minMembers > 1 || _refusal is not null)
        {
            bool[] answers = await Task.WhenAll(others.Select(PingAsync)).WaitAsync(cancellationToken);
            reached += answers.Count(static hasAnswered => hasAnswered);
            if (answers.Contains(true)) return reached >= minMembers ? null : DescribeShortage(reached);
        }

        await CheckCredentialsAsync(view, cancellationToken);
        return _refusal ?? (minMembers > 1 ? DescribeShortage(reached) : null);
    }

    private Task<bool> PingAsync(MemberLink link) =>
        link.TrySendAsync(PeerRequest.CreatePing(node.Clock.Now), LinkProber.PingTimeout);

    // Only the nodes that this node contacts are heard. Otherwise anyone could keep it unready by connecting to it.
    private async Task CheckCredentialsAsync(ClusterView view, CancellationToken cancellationToken)
    {
        if (credentials is null || node.Time.Now < _nextCredentialCheckAt) return;
        IEnumerable<HostPort> addresses = view.Links
            .Select(link => link.Member.Address)
            .Concat((views.Membership as IDiscoveryHealth)?.ContactAddresses ?? [])
            .Except([view.Self.Address]);
        string? reason = await credentials.FindRefusalAsync(view.Self.Name, addresses, cancellationToken);
        long now = node.Time.Now;
        _nextCredentialCheckAt = now + (long)CredentialCheckInterval.TotalMilliseconds;
        if (reason is null)
        {
            if (now >= _refusalExpiresAt) _refusal = null;
            return;
        }

        string refusal = $"No node that answers shares this node's peer credentials ({reason}). Give this node the "
            + "same peer secret as the members, or a certificate from their CA.";
        if (_refusal is null) NodeLog.NotJoined(node.Logger, refusal);
        _refusal = refusal;
        _refusalExpiresAt = now + (long)RefusalLifetime.TotalMilliseconds;
    }

    private string DescribeShortage(int reached)
    {
        string option = node.DescribeOption(nameof(PinyonNodeOptions.MinMembers));
        return $"This node reaches {reached} of the {minMembers} members that {option} asks for. Start more members, "
            + "and let discovery list unready pods too (in Kubernetes, publishNotReadyAddresses: true). "
            + ((views.Membership as IDiscoveryHealth)?.Problem ?? "Check that the members' peer ports are reachable.");
    }
}

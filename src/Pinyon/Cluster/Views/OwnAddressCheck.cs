namespace Pinyon.Views;

/// <summary>
/// Finds out who answers at this node's address in a plain member list. If that is not this process, the other members
/// cannot reach it, and both sides would serve its keys.
/// </summary>
/// <param name="probe">Asks an address for the name and run ID of its node.</param>
/// <param name="views">Publishes the cluster view.</param>
/// <param name="node">The shared services of this node.</param>
internal sealed class OwnAddressCheck(IMemberProbe probe, ViewPublisher views, NodeContext node)
{
    private bool _hasReachedItself;

    private Member Self => views.Current.Self;

    /// <exception cref="NameConflictException">Another process with this node's name answers.</exception>
    public async Task ThrowIfNameIsTakenAsync(CancellationToken cancellationToken)
    {
        Member? listed = await FindOtherAsync(cancellationToken);
        if (listed?.Name == Self.Name) throw new NameConflictException(listed);
    }

    /// <summary>Returns why this node may not join yet, or null once it has reached itself or is alone.</summary>
    public async Task<string?> FindObstacleAsync(CancellationToken cancellationToken)
    {
        Member? listed = await FindOtherAsync(cancellationToken);
        if (_hasReachedItself || views.Current.Links.IsEmpty) return null;
        string answer = listed is null ? "no node of this cluster answers" : $"another node, {listed.Name}, answers";
        return $"The member list puts this node at {Self.Address}, but {answer} there. Correct the list, or "
            + $"{node.DescribeOption("PeerEndpoint")}. The node must be able to connect to that address itself.";
    }

    private async Task<Member?> FindOtherAsync(CancellationToken cancellationToken)
    {
        if (_hasReachedItself || views.Current.Links.IsEmpty) return null;
        Member? listed = await probe.ProbeAsync(Self.Address, cancellationToken);
        _hasReachedItself = listed?.RunId == node.RunId;
        return _hasReachedItself ? null : listed;
    }
}

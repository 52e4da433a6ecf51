namespace Pinyon.Tests.Cluster;

/// <summary>Adds the findings that a test sets to a member list.</summary>
internal sealed class ScriptedDiscovery : IMembershipProvider, IDiscovery
{
    private IMembershipProvider _list = null!;

    public FoundingObstacle? FoundingObstacle { get; set; }

    public Member? ConflictingMember { get; set; }

    public MembershipSnapshot Current => _list.Current;

    public IMembershipProvider Wrap(IMembershipProvider list)
    {
        _list = list;
        return this;
    }

    public IAsyncEnumerable<MembershipSnapshot> WatchAsync(CancellationToken cancellationToken) =>
        _list.WatchAsync(cancellationToken);
}

namespace Pinyon.Membership;

/// <summary>
/// What a built-in membership provider knows beyond its member list. The defaults describe a plain list.
/// </summary>
internal interface IDiscovery
{
    /// <summary>
    /// A health message that says why this node may not know all members and what to check, or null if discovery works.
    /// </summary>
    string? Problem => null;

    /// <summary>
    /// The running node whose name keeps this node out of its cluster, or null. This node serves nothing meanwhile. A
    /// provider sets this before it shrinks its member list, and resets it after it has restored the list.
    /// </summary>
    Member? ConflictingMember => null;

    /// <summary>The addresses at which the provider looks for members that it does not list yet.</summary>
    IEnumerable<HostPort> ContactAddresses => [];

    /// <summary>Why the member list may still be incomplete, so that this node founds no cluster, or null.</summary>
    FoundingObstacle? FoundingObstacle => null;

    /// <summary>The registry of all processes, if the provider is one.</summary>
    IMemberRegistry? Registry => null;

    /// <summary>Whether the provider pings the members about once per second, and reports the silent ones.</summary>
    bool PingsMembers => false;

    /// <summary>Reports that a connection to a member has closed. It must neither block nor throw.</summary>
    void OnDisconnected(Member member)
    {
    }

    /// <summary>Returns what a provider knows.</summary>
    static IDiscovery Of(IMembershipProvider? provider) => provider as IDiscovery ?? new PlainList();

    private sealed class PlainList : IDiscovery;
}

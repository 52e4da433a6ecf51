namespace Pinyon.Membership;

/// <summary>A membership provider that can tell when its member list is probably incomplete.</summary>
internal interface IDiscoveryHealth
{
    /// <summary>
    /// A health message that says why this node may not know all members and what to check, or null if discovery works.
    /// </summary>
    string? Problem { get; }

    /// <summary>Whether this node continues without its cluster, because another node has its name.</summary>
    bool IsSeparated { get; }

    /// <summary>The addresses at which the provider looks for members that it does not list yet.</summary>
    IEnumerable<HostPort> ContactAddresses => [];
}

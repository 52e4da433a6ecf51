namespace Pinyon.Membership;

/// <summary>
/// Contacts an address directly to find out which member runs there. Membership providers use it to identify discovered
/// addresses and to check whether a member is still alive.
/// </summary>
internal interface IMemberProbe
{
    /// <summary>Connects to an address and returns the identity of the member that listens there.</summary>
    /// <param name="address">The address of the member's peer port.</param>
    /// <param name="cancellationToken">A token that cancels the probe.</param>
    /// <returns>
    /// The member, with its name and run ID. Null if nothing replied within two seconds, or if the node at that address
    /// is not a member of this cluster.
    /// </returns>
    ValueTask<Member?> ProbeAsync(HostPort address, CancellationToken cancellationToken);
}

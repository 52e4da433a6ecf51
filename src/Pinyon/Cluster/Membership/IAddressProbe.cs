namespace Pinyon.Membership;

/// <summary>Finds out what runs at the addresses from discovery, before this node founds a cluster.</summary>
internal interface IAddressProbe
{
    /// <summary>Resolves host names, and then connects to peer ports concurrently, for at most two seconds.</summary>
    /// <param name="self">This node's address, which is skipped. Its IP version is preferred for host names.</param>
    /// <param name="addresses">The peer ports, most important first. A host name stands for its IP addresses.</param>
    /// <param name="skipped">The addresses of the members that have already answered.</param>
    /// <param name="cancellationToken">A token that cancels the probes.</param>
    /// <returns>One result for each IP address, and for each host name that does not resolve.</returns>
    Task<ProbedAddress[]> ProbeAddressesAsync(
        HostPort self,
        IEnumerable<HostPort> addresses,
        IEnumerable<HostPort> skipped,
        CancellationToken cancellationToken);
}

/// <summary>The result of probing one peer port.</summary>
internal sealed record ProbedAddress(HostPort Address, AddressState State)
{
    /// <summary>The name of the node that has answered, or empty.</summary>
    public string NodeName { get; init; } = "";

    /// <summary>A phrase that says why the handshake has failed, or empty.</summary>
    public string RefusalReason { get; init; } = "";
}

/// <summary>The way in which a peer port has responded to a probe.</summary>
internal enum AddressState
{
    /// <summary>A node with this node's cluster name has accepted the credentials.</summary>
    Answers,

    /// <summary>The connection was refused, or the node there lists other members.</summary>
    Vacant,

    /// <summary>The host name does not resolve. DNS may be failing while a member runs there.</summary>
    Unresolved,

    /// <summary>A node with another cluster name has answered.</summary>
    OtherCluster,

    /// <summary>The probe has timed out, or the address is unroutable. A member may be running there.</summary>
    Silent,

    /// <summary>A node has answered, but does not share this node's peer secret or CA, or its lack of both.</summary>
    RefusesCredentials,

    /// <summary>A node of this cluster has answered, but shares no protocol version with this node.</summary>
    Incompatible,

    /// <summary>The address was not probed, because there were too many.</summary>
    Untested,
}

namespace Pinyon.Membership;

/// <summary>Tests whether other nodes accept this node's peer secret or certificate, or its lack of both.</summary>
internal interface ICredentialProbe
{
    /// <summary>Connects to peer ports concurrently, for at most two seconds.</summary>
    /// <param name="ownName">This node's name. An address that leads to this node itself is ignored.</param>
    /// <param name="addresses">The peer ports. A host name stands for all of its IP addresses.</param>
    /// <param name="cancellationToken">A token that cancels the test.</param>
    /// <returns>
    /// A phrase with one address at which authentication failed, and the reason. Null if authentication succeeded with
    /// any member, or if no node answered.
    /// </returns>
    Task<string?> FindRefusalAsync(
        string ownName, IEnumerable<HostPort> addresses, CancellationToken cancellationToken);
}

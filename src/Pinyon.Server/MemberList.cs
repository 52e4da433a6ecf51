using Pinyon.Server.Configuration;

namespace Pinyon.Server;

/// <summary>
/// Lets the server's front ends list and ping the members of the cluster, without exposing the rest of the node.
/// </summary>
internal sealed class MemberList(PinyonNode node, ServerOptions options)
{
    public string OwnName => node.Self.Name;

    /// <summary>The members that are alive or suspect, sorted by name.</summary>
    public IEnumerable<Member> Living => node.Membership.Current.Members.Where(member => member.IsLiving);

    /// <summary>
    /// The names of the live members, followed by the names of the members that the configuration expects. A name can
    /// occur twice.
    /// </summary>
    public IEnumerable<string> Names => Living.Select(member => member.Name).Concat(options.ExpectedMembers);

    /// <inheritdoc cref="PinyonNode.PingAsync"/>
    public Task<bool> PingAsync(string name, CancellationToken cancellationToken) =>
        node.PingAsync(name, cancellationToken);
}

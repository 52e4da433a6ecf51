using Pinyon.Server.Configuration;

namespace Pinyon.Server;

/// <summary>
/// Lets the server's front ends list and ping the members of the cluster, without exposing the rest of the node.
/// </summary>
internal sealed class MemberList(PinyonNode node, ServerOptions options)
{
    public string LocalName => node.Self.Name;

    /// <summary>The members that are alive or suspect, sorted by name.</summary>
    public IEnumerable<Member> LiveMembers => node.Api.Membership.Current.Members.Where(member => member.IsLive);

    /// <summary>
    /// The names of the live members, followed by the names of the members that the configuration expects. A name can
    /// occur twice.
    /// </summary>
    public IEnumerable<string> KnownNames => LiveMembers.Select(member => member.Name).Concat(options.ExpectedMembers);

    /// <inheritdoc cref="PinyonNode.PingAsync"/>
    public Task<bool> PingAsync(string name, CancellationToken cancellationToken) =>
        node.PingAsync(name, cancellationToken);
}

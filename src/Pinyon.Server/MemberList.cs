using Pinyon.Server.Configuration;

namespace Pinyon.Server;

/// <summary>The members of the cluster, as front ends see them.</summary>
internal sealed class MemberList(PinyonNode node, ServerOptions options)
{
    public string OwnName => node.Self.Name;

    /// <summary>The members that are alive or suspect, sorted by name.</summary>
    public IEnumerable<Member> Living => node.Membership.Current.Members.Where(member => member.IsLiving);

    /// <summary>Their names, and those of the members that the configuration expects.</summary>
    public IEnumerable<string> Names => Living.Select(member => member.Name).Concat(options.ExpectedMembers);

    /// <inheritdoc cref="PinyonNode.PingAsync"/>
    public Task<bool> PingAsync(string name, CancellationToken cancellationToken) =>
        node.PingAsync(name, cancellationToken);
}

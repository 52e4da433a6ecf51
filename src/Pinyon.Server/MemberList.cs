using Pinyon.Etcd;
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
    /// Adds a node that is registered in etcd to this node's <c>--peer</c> list. Returns false if the name belongs
    /// neither to such a node, nor to a live or expected member.
    /// </summary>
    public bool TryAddPeer(string name) =>
        (node.Api.Membership is EtcdMembership etcd && etcd.TryAddPeer(name))
        || LiveMembers.Select(member => member.Name).Concat(options.ExpectedMembers).Contains(name);

    /// <inheritdoc cref="PinyonNode.PingAsync"/>
    public Task<bool> PingAsync(string name, CancellationToken cancellationToken) =>
        node.PingAsync(name, cancellationToken);
}

using System.Collections.Concurrent;
using Pinyon.Diagnostics;
using Pinyon.Messages;
using Pinyon.Views;

namespace Pinyon.ClientNodes;

/// <summary>
/// Selects a configured address as the port forward of each member whose advertised address a client cannot reach.
/// </summary>
/// <remarks>
/// The advertised address has precedence, because a configured address may be a load balancer. A forward changes only
/// where a connection goes. Every handshake still verifies the member's cluster, name and run ID.
/// </remarks>
internal sealed class ForwardSelector(ServerDiscovery discovery, NodeContext node)
{
    /// <summary>The forwards by member name, so that they outlast a member's restart.</summary>
    private readonly ConcurrentDictionary<string, HostPort> _forwards = new(StringComparer.Ordinal);

    /// <inheritdoc cref="IClusterConnector.ApplyForward"/>
    public Member Apply(Member member) =>
        _forwards.TryGetValue(member.Name, out HostPort address) ? member with { ForwardedAddress = address } : member;

    /// <summary>Selects the address of the member that has sent <paramref name="answer"/>.</summary>
    /// <returns>True if the address has changed.</returns>
    public async Task<bool> SelectAsync(ServerAnswer answer, PeerRequest request)
    {
        Member? member = answer.Topology.Members.FirstOrDefault(each => each.Name == answer.Sender.Name);
        if (member is null || Apply(member).ForwardedAddress == answer.Address) return false;

        // A static member list has no run IDs, and another process with the same name may have the advertised address.
        Member process = member with { RunId = answer.Sender.RunId };
        bool isAdvertised = member.Address == answer.Server || member.Address == answer.Address;
        if (isAdvertised || await discovery.AnswersDirectlyAsync(process, request)) return Remove(member.Name);

        IEnumerable<string> listed = answer.Topology.Members.Select(each => each.Name);
        foreach (string departed in _forwards.Keys.Except(listed, StringComparer.Ordinal)) Remove(departed);
        _forwards[member.Name] = answer.Address;
        NodeLog.ServerForwarded(node.Logger, member.Name, member.Address, answer.Address);
        return true;
    }

    /// <summary>Looks for other addresses of the members that the client does not reach.</summary>
    /// <returns>True if an address has changed.</returns>
    public async Task<bool> SearchAsync(ClusterView view, PeerRequest request)
    {
        // The links try the advertised addresses themselves, so a client that lists only those sends nothing here.
        ServerAnswer[] answers = await discovery.AskAllAsync([.. view.Members.Select(each => each.Address)], request);
        IEnumerable<MemberLink> unreached = view.Links.Where(link => link.State is not LinkState.Open);
        bool[] changes = await Task.WhenAll(unreached.Select(link => ReselectAsync(link.Member)));
        return changes.Contains(true);

        async Task<bool> ReselectAsync(Member member)
        {
            ServerAnswer? answer = Array.Find(answers, each => each.Sender.Name == member.Name);
            if (answer is not null) return await SelectAsync(answer, request);
            if (member.ForwardedAddress is null) return false;
            return await discovery.AnswersDirectlyAsync(member, request) && Remove(member.Name);
        }
    }

    private bool Remove(string member) => _forwards.TryRemove(member, out _);
}

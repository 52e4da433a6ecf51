using System.Net.Sockets;
using System.Security.Authentication;
using Pinyon.Cluster;
using Pinyon.FrontEnds;
using Pinyon.Messages;

namespace Pinyon.ClientNodes;

/// <summary>Asks a client's configured addresses for the members, and explains why that fails.</summary>
/// <remarks>An address may lead to any member, for example through a load balancer.</remarks>
internal sealed class ServerDiscovery(ClientNodeOptions options, ViewPublisher views, NodeContext node)
{
    /// <summary>The maximum number of IP addresses that are tried for one host name.</summary>
    private const int MaxAddressesPerHost = 16;

    private const string CheckAddress = "set Servers to the peer port (--peer-listen) of a running server";

    /// <summary>Asks all addresses concurrently.</summary>
    /// <returns>The first topology that arrives, or else one sentence that names a failure and its fix.</returns>
    public Task<(Topology? Topology, string? Problem)> DiscoverAsync(PeerRequest request) =>
        GetFirstSuccessAsync(options.Servers.Select(server => AskHostAsync(server, request)));

    private static async Task<(Topology?, string?)> GetFirstSuccessAsync(
        IEnumerable<Task<(Topology? Topology, string? Problem)>> attempts)
    {
        var pending = attempts.ToList();
        string? lastProblem = $"No server has an address; {CheckAddress}.";
        while (pending.Count > 0)
        {
            var completed = await Task.WhenAny(pending);
            pending.Remove(completed);
            (Topology? topology, lastProblem) = await completed;
            if (topology is not null) return (topology, null);
        }

        return (null, lastProblem);
    }

    private static string Explain(HostPort server, PeerException failure) => failure.InnerException switch
    {
        ForeignNodeException foreign =>
            $"{server} answers, but {foreign.Message}; set ClusterName to the servers' --cluster.",
        PeerCertificateException refusal => $"{server} has other credentials ({refusal.Message}); give this "
            + "application the servers' peer secret in PeerSecret or PeerSecretFile, or a PeerCertificate of their CA.",
        AuthenticationException => $"{server} refuses TLS; {CheckAddress}, and configure a peer secret on both "
            + "sides or on neither.",
        SocketException { SocketErrorCode: SocketError.ConnectionRefused } =>
            $"Nothing listens at {server}; {CheckAddress}.",
        _ => $"No Pinyon peer port answers at {server}; {CheckAddress}, and check that no firewall blocks it.",
    };

    private async Task<(Topology?, string?)> AskHostAsync(HostPort server, PeerRequest request)
    {
        IEnumerable<HostPort> addresses;
        try
        {
            addresses = await options.ResolveAsync(server).WaitAsync(ClusterConnector.ReplyTimeout, node.TimeProvider);
        }
        catch (Exception exception) when (exception is SocketException or ArgumentException or TimeoutException)
        {
            return (null, $"The host name '{server.Host}' does not resolve; {CheckAddress}.");
        }

        return await GetFirstSuccessAsync(
            addresses.Take(MaxAddressesPerHost).Select(address => AskAsync(server, address, request)));
    }

    private async Task<(Topology?, string?)> AskAsync(HostPort server, HostPort address, PeerRequest request)
    {
        try
        {
            using IPeer peer = views.Connect(new Member("server", $"{address}") { IsAnonymous = true });
            using PeerReply reply =
                await peer.SendAsync(request, ClusterConnector.ReplyTimeout, CancellationToken.None);
            return reply.Results[0].Detail is Topology topology
                ? (topology, null)
                : (null, $"The server at {server} has not joined its cluster yet; its health check says why.");
        }
        catch (PeerException failure)
        {
            return (null, Explain(server, failure));
        }
    }
}

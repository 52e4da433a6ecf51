using System.Net.Sockets;
using System.Security.Authentication;
using Pinyon.Messages;
using Pinyon.Views;

namespace Pinyon.ClientNodes;

/// <summary>Asks a client's configured addresses for the members, and explains why that fails.</summary>
/// <remarks>An address may lead to any member, for example through a load balancer.</remarks>
internal sealed class ServerDiscovery(
    ClientNodeOptions options, IPeerTransport transport, LocalNodeState localState, NodeContext node)
{
    /// <summary>The maximum number of IP addresses that are tried for one host name.</summary>
    private const int MaxAddressesPerHost = 16;

    private const string CheckAddress = "set Servers to the peer port (--peer-listen) of a running server";

    /// <summary>Asks all addresses concurrently.</summary>
    /// <returns>The first answer that arrives, or else one sentence that names a failure and its fix.</returns>
    public Task<(ServerAnswer? Answer, string? Problem)> DiscoverAsync(PeerRequest request) =>
        GetFirstSuccessAsync(options.Servers.Select(server => AskHostAsync(server, request)));

    /// <summary>Asks all addresses except <paramref name="skipped"/> concurrently, and returns every answer.</summary>
    public async Task<ServerAnswer[]> AskAllAsync(HostPort[] skipped, PeerRequest request)
    {
        var hosts = await Task.WhenAll(options.Servers.Except(skipped).Select(async server =>
        {
            IEnumerable<HostPort> addresses = (await ResolveAsync(server) ?? []).Except(skipped);
            return await Task.WhenAll(addresses.Select(address => AskAsync(server, AnyMemberAt(address), request)));
        }));
        return [.. hosts.SelectMany(results => results).Select(result => result.Answer).OfType<ServerAnswer>()];
    }

    /// <summary>Returns whether a process with a member's name and run ID answers at the advertised address.</summary>
    public async Task<bool> AnswersDirectlyAsync(Member member, PeerRequest request) =>
        (await AskAsync(member.Address, member with { ForwardedAddress = null }, request)).Answer is not null;

    private static Member AnyMemberAt(HostPort address) => new("server", $"{address}") { IsAnonymous = true };

    private static async Task<(ServerAnswer?, string?)> GetFirstSuccessAsync(
        IEnumerable<Task<(ServerAnswer? Answer, string? Problem)>> attempts)
    {
        var pending = attempts.ToList();
        string? lastProblem = $"No server has an address; {CheckAddress}.";
        while (pending.Count > 0)
        {
            var completed = await Task.WhenAny(pending);
            pending.Remove(completed);
            (ServerAnswer? answer, lastProblem) = await completed;
            if (answer is not null) return (answer, null);
        }

        return (null, lastProblem);
    }

    private static string Explain(HostPort server, PeerException failure) => failure.InnerException switch
    {
        ForeignNodeException { IsIncompatible: true } incompatible =>
            $"{server} answers, but {incompatible.Message}. {ProtocolVersions.Remedy}",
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

    private async Task<(ServerAnswer?, string?)> AskHostAsync(HostPort server, PeerRequest request) =>
        await ResolveAsync(server) is { } addresses
            ? await GetFirstSuccessAsync(addresses.Select(address => AskAsync(server, AnyMemberAt(address), request)))
            : (null, $"The host name '{server.Host}' does not resolve; {CheckAddress}.");

    // Returns null if the host name does not resolve.
    private async Task<IEnumerable<HostPort>?> ResolveAsync(HostPort server)
    {
        try
        {
            IEnumerable<HostPort> addresses =
                await options.ResolveAsync(server).WaitAsync(ClusterConnector.ReplyTimeout, node.TimeProvider);
            return addresses.Take(MaxAddressesPerHost);
        }
        catch (Exception exception) when (exception is SocketException or ArgumentException or TimeoutException)
        {
            return null;
        }
    }

    private async Task<(ServerAnswer? Answer, string? Problem)> AskAsync(
        HostPort server, Member member, PeerRequest request)
    {
        try
        {
            var observer = new TemporaryPeerObserver(localState);
            using IPeer peer = transport.Connect(member, observer);
            using PeerReply reply =
                await peer.SendAsync(request, ClusterConnector.ReplyTimeout, CancellationToken.None);
            return reply.Results[0].Detail is Topology topology
                ? (new ServerAnswer(server, member.Address, observer.RemoteHello, topology), null)
                : (null, $"The server at {server} has not joined its cluster yet; its health check says why.");
        }
        catch (PeerException failure)
        {
            return (null, Explain(server, failure));
        }
    }
}

/// <summary>A member's answer at one of a client's configured addresses.</summary>
/// <param name="Server">The address as it is configured.</param>
/// <param name="Address">The IP address of <paramref name="Server"/> at which the member has answered.</param>
/// <param name="Sender">The member's name and run ID.</param>
/// <param name="Topology">The member's topology.</param>
internal sealed record ServerAnswer(HostPort Server, HostPort Address, PeerHello Sender, Topology Topology);

using System.Net;
using System.Net.Sockets;
using System.Security.Authentication;

namespace Pinyon.Peering.Connections.Sockets;

/// <summary>Classifies peer ports by trying to exchange hello messages with them.</summary>
/// <remarks>
/// If a connection closes before any authentication, the address counts as vacant, because that is how a proxy answers
/// for a node that is down.
/// </remarks>
/// <param name="options">Provides the connect timeout, the resolver, the TLS identity and the verifier.</param>
internal sealed class AddressProbe(PeerConnectionOptions options) : IAddressProbe
{
    /// <summary>The maximum number of connections that one call opens.</summary>
    public const int MaxConnections = 16;

    /// <inheritdoc/>
    public async Task<ProbedAddress[]> ProbeAddressesAsync(
        HostPort self,
        IEnumerable<HostPort> addresses,
        IEnumerable<HostPort> skipped,
        CancellationToken cancellationToken)
    {
        HostPort[] known = [self, .. skipped];
        AddressFamily family =
            IPAddress.TryParse(self.Host, out IPAddress? own) ? own.AddressFamily : AddressFamily.InterNetwork;
        Target[][] resolved = await Task.WhenAll(
            addresses.Except(known).Select(address => ResolveAsync(address, family, cancellationToken)));
        IEnumerable<Target> targets = resolved.SelectMany(each => each).ExceptBy(known, target => target.Endpoint);

        using var timeout = new CancellationTokenSource(2 * options.ConnectTimeout, options.Time);
        using var probing = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeout.Token);
        ProbedAddress[] results = await Task.WhenAll(targets.Select((target, index) => index < MaxConnections
            ? ProbeAsync(target, probing.Token)
            : Task.FromResult(new ProbedAddress(target.Endpoint, AddressState.Untested))));
        cancellationToken.ThrowIfCancellationRequested();
        return results;
    }

    private static AddressState Classify(Exception exception) => exception switch
    {
        SocketException { SocketErrorCode: SocketError.ConnectionRefused or SocketError.ConnectionReset } =>
            AddressState.Vacant,
        IOException => AddressState.Vacant,
        _ => AddressState.Silent,
    };

    // Uses only one IP version, because a node that has addresses of both would otherwise count twice.
    private async Task<Target[]> ResolveAsync(
        HostPort address, AddressFamily family, CancellationToken cancellationToken)
    {
        try
        {
            IPAddress[] all = await options.Resolver.ResolveAsync(address.Host, cancellationToken);
            IPAddress[] preferred = Array.FindAll(all, ip => ip.AddressFamily == family);
            IPAddress[] used = preferred.Length > 0 ? preferred : all;
            return [.. used.Select(ip => new Target(address, address with { Host = $"{ip}" }))];
        }
        catch (Exception exception) when (exception is SocketException or ArgumentException)
        {
            return [new Target(address, address)];
        }
    }

    private async Task<ProbedAddress> ProbeAsync(Target target, CancellationToken cancellationToken)
    {
        HostPort endpoint = target.Endpoint;
        if (!IPAddress.IsValid(endpoint.Host)) return new(endpoint, AddressState.Unresolved);
        try
        {
            return new(endpoint, AddressState.Answers) { NodeName = await ReadNameAsync(target, cancellationToken) };
        }
        catch (AuthenticationException exception)
        {
            return new(endpoint, AddressState.RefusesCredentials) { RefusalReason = Describe(exception) };
        }
        catch (ForeignNodeException exception) when (exception.IsIncompatible || exception.HasOtherClusterName)
        {
            AddressState state = exception.IsIncompatible ? AddressState.Incompatible : AddressState.OtherCluster;
            return new(endpoint, state) { RefusalReason = exception.Message };
        }
        catch (Exception exception) when (exception is SocketException or IOException or OperationCanceledException)
        {
            return new(endpoint, Classify(exception));
        }
    }

    private async Task<string> ReadNameAsync(Target target, CancellationToken cancellationToken)
    {
        await using Stream stream = await PeerSocket.ConnectAsync(
            target.Endpoint, options.Resolver, options.Identity, name: null, cancellationToken);
        try
        {
            var recipient = new HelloRecipient(target.Listed);
            return (await HelloExchange.RunAsync(stream, options.Verifier, recipient, cancellationToken)).Peer.Name;
        }
        catch (IOException exception) when (options.Identity is not null && exception is not ForeignNodeException)
        {
            // The client's handshake completes before the server has validated the client's certificate.
            throw new PeerCertificateException("it refused this node's certificate");
        }
    }

    private string Describe(AuthenticationException exception)
    {
        if (exception is PeerCertificateException) return exception.Message;
        return options.Identity is null ? "it requires a secret or a certificate" : "it refused the TLS handshake";
    }

    /// <summary>A peer port to probe.</summary>
    /// <param name="Listed">The address as discovery lists it.</param>
    /// <param name="Endpoint">One of its IP addresses, or the listed address if that does not resolve.</param>
    private sealed record Target(HostPort Listed, HostPort Endpoint);
}

using System.Net;
using System.Net.Sockets;
using System.Security.Authentication;

namespace Pinyon.Peering.Connections.Sockets;

/// <summary>Tests this node's credentials by exchanging hello messages with other nodes.</summary>
/// <remarks>
/// A connection that closes before any authentication is no refusal, because that is also how a proxy answers for a
/// node that is down.
/// </remarks>
/// <param name="options">Provides the connect timeout, the TLS identity and the verifier.</param>
internal sealed class CredentialProbe(PeerConnectionOptions options) : ICredentialProbe
{
    /// <summary>The maximum number of peer ports that are tested, and of IP addresses for each host name.</summary>
    private const int MaxAddresses = 16;

    /// <inheritdoc/>
    public async Task<string?> FindRefusalAsync(
        string ownName, IEnumerable<HostPort> addresses, CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(2 * options.ConnectTimeout, options.Time);
        using var testing = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeout.Token);
        string? refusal = null;
        bool isAccepted = false;
        await Task.WhenAll(addresses.Take(MaxAddresses).Select(TestHostAsync));
        cancellationToken.ThrowIfCancellationRequested();
        return isAccepted ? null : refusal;

        async Task TestHostAsync(HostPort address)
        {
            IPAddress[] resolved = await ResolveAsync(address.Host, testing.Token);
            await Task.WhenAll(resolved.Take(MaxAddresses).Select(each => TestAsync(address, each)));
        }

        async Task TestAsync(HostPort address, IPAddress resolved)
        {
            try
            {
                if (await ReadNameAsync(address, resolved, testing.Token) == ownName) return;
                isAccepted = true;
                await testing.CancelAsync();
            }
            catch (AuthenticationException exception)
            {
                refusal = $"{address}: {Describe(exception)}";
            }
            catch (Exception exception) when (exception is SocketException or IOException or OperationCanceledException)
            {
                // No member of this cluster has answered at the address.
            }
        }
    }

    private static async Task<IPAddress[]> ResolveAsync(string host, CancellationToken cancellationToken)
    {
        try
        {
            return await Dns.GetHostAddressesAsync(host, cancellationToken).WaitAsync(cancellationToken);
        }
        catch (Exception error) when (error is SocketException or ArgumentException or OperationCanceledException)
        {
            return [];
        }
    }

    private async Task<string> ReadNameAsync(HostPort address, IPAddress resolved, CancellationToken cancellationToken)
    {
        var endpoint = new HostPort(resolved.ToString(), address.Port);
        await using Stream stream = await PeerSocket.ConnectAsync(
            endpoint, options.Identity, name: null, cancellationToken);
        try
        {
            var recipient = new HelloRecipient(address);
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
}

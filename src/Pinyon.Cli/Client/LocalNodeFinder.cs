using System.Text.Json;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Cli.Client;

/// <summary>Selects the node for a command that names none.</summary>
internal static class LocalNodeFinder
{
    /// <summary>The address of the first node of <c>pinyon-server --local-cluster</c>.</summary>
    public const string LocalCluster = "127.0.0.1:9527";

    private const int MaxResponseBytes = 64 << 10;

    /// <summary>
    /// Returns the address of a server with the default port. If no node answers there, and a local cluster is running,
    /// returns the address of that cluster's first node. The requests for this decision carry no token.
    /// </summary>
    public static async Task<Uri> FindAsync(
        HttpMessageHandler handler, bool prefersHttps, TimeSpan timeout, CancellationToken cancellationToken)
    {
        Uri server = NodeAddress.Parse(NodeAddress.Default, prefersHttps);
        Uri cluster = NodeAddress.Parse(LocalCluster, prefersHttps);
        using var http = new HttpClient(handler, disposeHandler: false);
        http.Timeout = timeout;
        http.MaxResponseContentBufferSize = MaxResponseBytes;
        try
        {
            if (await IsNodeAsync(http, server, cancellationToken)) return server;
            return await IsNodeAsync(http, cluster, cancellationToken) ? cluster : server;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            // The commands for a server that is only slow must not go to another cluster.
            return server;
        }
    }

    // Many other programs use port 8080, so a connection proves nothing. A node answers this path with its own error,
    // even before it has joined, and without a token.
    private static async Task<bool> IsNodeAsync(HttpClient http, Uri address, CancellationToken cancellationToken)
    {
        try
        {
            using HttpResponseMessage response = await http.GetAsync(new Uri(address, "v1/"), cancellationToken);
            byte[] body = await response.Content.ReadAsByteArrayAsync(cancellationToken);
            return JsonSerializer.Deserialize(body, RestJsonContext.Default.Problem) is { Code: "path_not_found" };
        }
        catch (Exception exception) when (exception is HttpRequestException or JsonException)
        {
            return false;
        }
    }
}

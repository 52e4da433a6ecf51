using System.Text;
using Pinyon.TestKit.Hosts;

namespace Pinyon.TestKit.Processes;

/// <summary>Sends requests to a node's REST API, with their paths and headers exactly as the test wrote them.</summary>
/// <param name="node">The node's HTTP address.</param>
/// <param name="host">The node's host, or null for this machine's own network.</param>
internal sealed class RestClient(Uri node, Host? host = null) : IDisposable
{
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    private static readonly UriCreationOptions Verbatim = new() { DangerousDisablePathAndQueryCanonicalization = true };

    private readonly HttpClient _client =
        new(host?.CreateHttpHandler() ?? new() { UseProxy = false, UseCookies = false }) { Timeout = Timeout };

    public Uri Node => node;

    public void Dispose() => _client.Dispose();

    /// <summary>Sends a request whose body, if any, is text.</summary>
    /// <param name="request">The method and the path, such as <c>GET /v1/groups</c>.</param>
    /// <param name="body">The body, or null.</param>
    /// <param name="headers">The headers, each as <c>Name: value</c>.</param>
    public Task<RestReply> SendAsync(string request, string? body = null, params string[] headers) =>
        SendBytesAsync(request, body is null ? null : Encoding.UTF8.GetBytes(body), headers);

    /// <inheritdoc cref="SendAsync" path="/param"/>
    public async Task<RestReply> SendBytesAsync(string request, byte[]? body, params string[] headers)
    {
        string[] words = request.Split(' ', 2);
        var url = new Uri(node.GetLeftPart(UriPartial.Authority) + words[1], Verbatim);
        using var message = new HttpRequestMessage(HttpMethod.Parse(words[0]), url);
        if (body is not null) message.Content = new ByteArrayContent(body);
        foreach (string[] header in headers.Select(header => header.Split(':', 2, StringSplitOptions.TrimEntries)))
        {
            bool isAdded = message.Headers.TryAddWithoutValidation(header[0], header[1])
                || message.Content!.Headers.TryAddWithoutValidation(header[0], header[1]);
            isAdded.ShouldBeTrue(header[0]);
        }

        CancellationToken cancellation = TestContext.Current.CancellationToken;
        using HttpResponseMessage response = await _client.SendAsync(message, cancellation);
        var responseHeaders = response.Headers.NonValidated
            .Concat(response.Content.Headers.NonValidated)
            .ToDictionary(header => header.Key, header => header.Value.ToString(), StringComparer.OrdinalIgnoreCase);
        byte[] bytes = await response.Content.ReadAsByteArrayAsync(cancellation);
        return new RestReply((int)response.StatusCode, responseHeaders, bytes);
    }
}

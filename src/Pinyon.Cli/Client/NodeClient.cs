using System.Net;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Cli.Client;

/// <summary>Sends requests to the REST API of one node, and retries them while the node is overloaded.</summary>
/// <param name="handler">The HTTP transport, which the client disposes.</param>
/// <param name="address">The node's URL.</param>
/// <param name="token">The access token, or null.</param>
/// <param name="timeout">
/// The time limit of a request and its retries. The limit restarts whenever a part of a large body is transferred.
/// </param>
/// <param name="time">The clock for timeouts and retries.</param>
internal sealed class NodeClient(
    HttpMessageHandler handler, Uri address, string? token, TimeSpan timeout, TimeProvider time) : IDisposable
{
    /// <summary>The pause before a retry, unless the node asks for another.</summary>
    public static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(1);

    /// <summary>The body size above which the client waits for the node's consent before it sends the body.</summary>
    private const int ExpectContinueBytes = 1 << 10;

    private static readonly TimeSpan MinRetryDelay = TimeSpan.FromMilliseconds(100);

    // Paths are already escaped. Canonicalization would change the path of a group named "..".
    private static readonly UriCreationOptions ExactPath =
        new() { DangerousDisablePathAndQueryCanonicalization = true };

    private readonly HttpMessageInvoker _http = new(handler);

    /// <summary>The node's URL without a trailing slash.</summary>
    public string Address { get; } = address.AbsoluteUri.TrimEnd('/');

    public TimeSpan Timeout => timeout;

    /// <summary>Creates the transport for real connections.</summary>
    /// <param name="caFile">A PEM file with the certificates to trust, or null to trust the system's.</param>
    /// <param name="timeout">The time limit for connecting.</param>
    public static HttpMessageHandler CreateHandler(string? caFile, TimeSpan timeout)
    {
        var handler = new SocketsHttpHandler
        {
            AllowAutoRedirect = false,
            UseCookies = false,
            UseProxy = false,
            ConnectTimeout = timeout,
        };
        if (caFile is not null) handler.SslOptions.CertificateChainPolicy = Credentials.ReadTrustedCertificates(caFile);
        return handler;
    }

    /// <summary>Sends a GET request and returns its JSON response.</summary>
    /// <exception cref="NodeException">The request failed.</exception>
    public Task<T> GetAsync<T>(string path, JsonTypeInfo<T> type, CancellationToken cancellationToken) =>
        SendAsync(new NodeRequest(HttpMethod.Get, path), type, cancellationToken);

    /// <summary>Sends a request and returns its JSON response.</summary>
    /// <exception cref="NodeException">The request failed.</exception>
    public async Task<T> SendAsync<T>(NodeRequest request, JsonTypeInfo<T> type, CancellationToken cancellationToken)
    {
        using NodeResponse response = await SendAsync(request, cancellationToken);
        return await response.ReadJsonAsync(type);
    }

    /// <summary>Sends a request and returns the response, which has a 2xx status.</summary>
    /// <exception cref="NodeException">The request failed.</exception>
    public Task<NodeResponse> SendAsync(NodeRequest request, CancellationToken cancellationToken) =>
        SendAsync(() => request, cancellationToken);

    /// <summary>Sends a request that is created anew for each attempt, because it depends on the time.</summary>
    /// <exception cref="NodeException">The request failed.</exception>
    public async Task<NodeResponse> SendAsync(Func<NodeRequest> createRequest, CancellationToken cancellationToken)
    {
        long start = time.GetTimestamp();
        TimeSpan remaining = timeout;
        while (true)
        {
            NodeRequest request = createRequest();
            (NodeResponse response, HttpResponseMessage message) =
                await SendOnceAsync(request, remaining, cancellationToken);
            if (message.IsSuccessStatusCode) return response;

            Problem? problem = await ReadProblemAsync(response);
            bool isRetryable = problem?.Retryable ?? message.StatusCode == HttpStatusCode.ServiceUnavailable;

            // A write waits for a starting node. A read does not, because that node has no entries.
            if (problem?.Code is "not_joined" && request.Method == HttpMethod.Get) isRetryable = false;
            TimeSpan delay = GetRetryDelay(message);
            remaining = timeout - time.GetElapsedTime(start) - delay;
            if (!isRetryable || remaining < MinRetryDelay)
            {
                throw NodeException.FromResponse(Address, message.StatusCode, problem);
            }

            await Task.Delay(delay, time, cancellationToken);
        }
    }

    /// <summary>Parses the body of a response.</summary>
    /// <exception cref="NodeException">The body has another format.</exception>
    public T ParseJson<T>(ReadOnlyMemory<byte> json, JsonTypeInfo<T> type)
    {
        try
        {
            return JsonSerializer.Deserialize(json.Span, type) ?? throw new JsonException();
        }
        catch (JsonException)
        {
            throw NodeException.FromInvalidResponse(Address);
        }
    }

    public void Dispose() => _http.Dispose();

    /// <summary>Disposes an error response and returns its body, or null if it is not problem details.</summary>
    private static async Task<Problem?> ReadProblemAsync(NodeResponse response)
    {
        using (response)
        {
            try
            {
                return await response.ReadJsonAsync(RestJsonContext.Default.Problem);
            }
            catch (NodeException)
            {
                return null;
            }
        }
    }

    private TimeSpan GetRetryDelay(HttpResponseMessage message)
    {
        TimeSpan delay = message.Headers.RetryAfter switch
        {
            { Delta: { } delta } => delta,
            { Date: { } date } => date - time.GetUtcNow(),
            _ => RetryDelay,
        };
        return delay > MinRetryDelay ? delay : MinRetryDelay;
    }

    private async Task<(NodeResponse Response, HttpResponseMessage Message)> SendOnceAsync(
        NodeRequest request, TimeSpan remaining, CancellationToken cancellationToken)
    {
        var timer = request.HasNoTimeout
            ? RequestTimer.CreateUnlimited(time, cancellationToken)
            : new RequestTimer(remaining, timeout, time, cancellationToken);
        try
        {
            using HttpRequestMessage requestMessage = CreateMessage(request, timer);
            HttpResponseMessage message = await _http.SendAsync(requestMessage, timer.Token);
            return (new NodeResponse(this, message, timer), message);
        }
        catch (Exception exception) when (NodeException.IsConnectionError(exception))
        {
            timer.Dispose();
            cancellationToken.ThrowIfCancellationRequested();
            throw NodeException.FromConnectionError(Address, timeout, exception);
        }
    }

    private HttpRequestMessage CreateMessage(NodeRequest request, RequestTimer timer)
    {
        var message = new HttpRequestMessage(request.Method, new Uri(Address + request.Path, ExactPath));
        if (token is not null) message.Headers.TryAddWithoutValidation("Authorization", $"Bearer {token}");
        if (request.IfAbsent) message.Headers.TryAddWithoutValidation("If-None-Match", "*");
        if (request.IfVersion is { } version) message.Headers.TryAddWithoutValidation("If-Match", $"\"{version}\"");
        if (request.Range is { } range) message.Headers.TryAddWithoutValidation("Range", range);
        if (request.Body is not { } body) return message;

        // Without Expect, a node that refuses the body closes the connection, and its error message is lost.
        message.Headers.ExpectContinue = body.Length > ExpectContinueBytes;
        message.Content = new UploadContent(body, timer);
        if (request.ContentType is not { } contentType) return message;

        // A header cannot carry control characters, and loses the spaces at both ends.
        if (contentType is "" or [' ', ..] or [.., ' '] || contentType.AsSpan().ContainsAnyExceptInRange(' ', '~'))
        {
            message.Dispose();
            throw NodeException.FromInvalidRequest($"'{contentType}' is not a content type such as text/plain.");
        }

        message.Content.Headers.TryAddWithoutValidation("Content-Type", contentType);
        return message;
    }
}

/// <summary>A request to the REST API. Unlike an <see cref="HttpRequestMessage"/>, it can be sent repeatedly.</summary>
/// <param name="Method">The HTTP method.</param>
/// <param name="Path">The escaped path and query, beginning with a slash.</param>
internal sealed record NodeRequest(HttpMethod Method, string Path)
{
    public ReplayableBody? Body { get; init; }

    /// <summary>The media type of <see cref="Body"/>, or null to send none.</summary>
    public string? ContentType { get; init; }

    /// <summary>Whether the request applies only if the key has no entry.</summary>
    public bool IfAbsent { get; init; }

    /// <summary>The version that the key's entry must have, or null.</summary>
    public string? IfVersion { get; init; }

    /// <summary>The value of the <c>Range</c> header, or null.</summary>
    public string? Range { get; init; }

    /// <summary>Whether the node may take any time to respond. Connecting still has a timeout.</summary>
    public bool HasNoTimeout { get; init; }
}

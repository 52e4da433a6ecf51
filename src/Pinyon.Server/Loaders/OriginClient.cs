using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;

namespace Pinyon.Server.Loaders;

/// <summary>Sends the requests of one web origin, and follows the redirects that its group allows.</summary>
internal sealed class OriginClient : IDisposable
{
    private const int MaxRedirects = 5;

    /// <summary>The limit on a response's headers. The most tags that can be stored take 94 KB.</summary>
    private const int MaxHeaderKilobytes = 128;

    private static readonly TimeSpan ConnectionLifetime = TimeSpan.FromMinutes(2);
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(5);

    private readonly HttpClient _client;
    private readonly HttpLoaderOptions _options;
    private readonly RedirectPolicy _redirects;
    private readonly EncodingRule _encoding;
    private readonly IWebProxy _proxy;
    private readonly TimeProvider _time;

    /// <summary>Creates a client with its own pool of HTTP connections.</summary>
    /// <param name="options">The origin, and how to reach it.</param>
    /// <param name="group">The group, whose options limit the connections.</param>
    /// <param name="encoding">Decides which encodings are requested.</param>
    /// <param name="time">The clock that is used to compute the age of responses.</param>
    public OriginClient(HttpLoaderOptions options, GroupOptions group, EncodingRule encoding, TimeProvider time)
    {
        _options = options;
        _encoding = encoding;
        _time = time;
        bool hasCredentials = options.HasCredentials || options.HasCredentialsInUrl;
        _redirects = new RedirectPolicy(options.Url, options.Rules.RedirectTargets, hasCredentials);
        _proxy = options.AllowsProxy
            ? HttpClient.DefaultProxy
            : new BypassingProxy(HttpClient.DefaultProxy, options.Url.IsSameOrigin);
        var handler = new SocketsHttpHandler
        {
            AllowAutoRedirect = false,
            ConnectCallback = (context, token) => AddressRacer.ConnectAsync(context.DnsEndPoint, time, token),
            ConnectTimeout = ConnectTimeout,
            MaxConnectionsPerServer = group.MaxConcurrentLoads,
            MaxResponseHeadersLength = MaxHeaderKilobytes,
            // Reconnect periodically, so that DNS changes of the origin take effect.
            PooledConnectionLifetime = ConnectionLifetime,
            Proxy = _proxy,
            UseCookies = false,
        };
        if (options.Authorities is { } authorities)
        {
            handler.SslOptions.CertificateChainPolicy = new X509ChainPolicy
            {
                TrustMode = X509ChainTrustMode.CustomRootTrust,
                RevocationMode = X509RevocationMode.NoCheck,
            };
            handler.SslOptions.CertificateChainPolicy.CustomTrustStore.AddRange(authorities);
        }

        // Turn off the HttpClient's own timeout. The cache group's load timeout already cancels a slow request through
        // its cancellation token.
        _client = new HttpClient(options.AddSigner(handler, time)) { Timeout = Timeout.InfiniteTimeSpan };
    }

    public void Dispose() => _client.Dispose();

    /// <summary>Returns the first response that is no redirect, without reading its body.</summary>
    /// <exception cref="OriginException">No such response has arrived.</exception>
    public async Task<HttpResponseMessage> GetAsync(OriginRequest request, CancellationToken cancellationToken)
    {
        try
        {
            return await FollowAsync(request, cancellationToken).ConfigureAwait(false);
        }
        catch (HttpRequestException exception) when (exception.HttpRequestError is HttpRequestError.NameResolutionError
            || exception.InnerException is SocketException { SocketErrorCode: SocketError.TryAgain })
        {
            throw RequestFailed(request, "its host name does not resolve.");
        }
        catch (HttpRequestException exception)
            when (exception.HttpRequestError is HttpRequestError.InvalidResponse or HttpRequestError.ProxyTunnelError)
        {
            // Omit the exception's message. It quotes the response or the proxy's URL, which can contain credentials.
            throw RequestFailed(request, $"{exception.HttpRequestError}.");
        }
        catch (HttpRequestException exception)
            when (exception.HttpRequestError is HttpRequestError.SecureConnectionError)
        {
            throw new OriginException(StatusRule.Unreachable(DescribeTlsError(exception)));
        }
        catch (HttpRequestException exception)
        {
            throw RequestFailed(request, exception.Message);
        }
        catch (OperationCanceledException exception) when (exception.InnerException is TimeoutException)
        {
            throw RequestFailed(request, $"no connection within {Quantity.FormatDuration(ConnectTimeout)}.");
        }
    }

    // The outer exception only refers to its inner one, which names the check that the certificate has failed.
    private static string DescribeTlsError(HttpRequestException exception)
    {
        string cause = exception.GetBaseException().Message.TrimEnd('.');
        bool isUntrusted = cause.Contains(nameof(X509ChainStatusFlags.UntrustedRoot), StringComparison.Ordinal)
            || cause.Contains(nameof(X509ChainStatusFlags.PartialChain), StringComparison.Ordinal);
        string hint = isUntrusted ? " Set ca-file to the certificate of the CA that has issued it." : "";
        return $"TLS with the origin failed: {cause}.{hint}";
    }

    private async Task<HttpResponseMessage> FollowAsync(OriginRequest request, CancellationToken cancellationToken)
    {
        long requestTimestamp = _time.GetTimestamp();
        for (; request.Redirects <= MaxRedirects; request.Redirects++)
        {
            HttpResponseMessage response = await SendAsync(request, cancellationToken).ConfigureAwait(false);
            request.ReceivedAt = _time.GetUtcNow();
            TimeSpan delay = _time.GetElapsedTime(requestTimestamp);
            Freshness hop = FreshnessCalculator.Calculate(response, request.ReceivedAt, delay, _options.Rules);
            request.Tags.AddRange(OriginTags.FromHeaders(response.Headers));
            if (!RedirectPolicy.IsPermanent(response.StatusCode) || hop != Freshness.Unspecified) request.Hops.Add(hop);
            if (RedirectPolicy.GetTarget(request.Address, response) is not { } target) return response;

            response.Dispose();
            if (_redirects.FindRefusal(target, response.StatusCode, request.HasLeftOrigin) is { } refusal)
            {
                throw new OriginException(refusal);
            }

            request.Address = target;
            request.Validator = null;
            request.HasLeftOrigin |= !_options.Url.IsSameOrigin(target);
        }

        throw new OriginException(LoadResult.Failed($"The origin redirected more than {MaxRedirects} times."));
    }

    /// <summary>
    /// Sends a request. Repeats it without conditions if a 304 response describes another value, and without
    /// compression if the encoding is ambiguous. A 304 response that confirms the validator gets its stored headers.
    /// </summary>
    private async Task<HttpResponseMessage> SendAsync(OriginRequest request, CancellationToken cancellationToken)
    {
        string encodings = request.Range is null ? _encoding.AcceptedEncodings : EncodingRule.Identity;
        using HttpRequestMessage message = CreateMessage(request, encodings);
        HttpResponseMessage response = await _client
            .SendAsync(message, HttpCompletionOption.ResponseHeadersRead, cancellationToken).ConfigureAwait(false);
        if (response.StatusCode is HttpStatusCode.NotModified && request.Validator is { } validator)
        {
            if (validator.IsConfirmedBy(response))
            {
                validator.AddStoredHeaders(response);
                return response;
            }

            request.Validator = null;
        }
        else
        {
            if (encodings is EncodingRule.Identity || !_encoding.IsAmbiguous(response)) return response;
            _encoding.AskForIdentity();
        }

        response.Dispose();
        return await SendAsync(request, cancellationToken).ConfigureAwait(false);
    }

    private HttpRequestMessage CreateMessage(OriginRequest request, string encodings)
    {
        var message = new HttpRequestMessage(HttpMethod.Get, request.Address);
        foreach (OriginHeader header in request.HasLeftOrigin ? [] : _options.Headers)
        {
            message.Headers.TryAddWithoutValidation(header.Name, header.Value);
        }

        if (!message.Headers.NonValidated.Contains("User-Agent")) message.Headers.Add("User-Agent", "pinyon");
        message.Headers.TryAddWithoutValidation("Accept-Encoding", encodings);
        request.Validator?.AddConditions(message);
        message.Headers.Range = request.Range;
        return message;
    }

    private OriginException RequestFailed(OriginRequest request, string reason)
    {
        string cause = reason.TrimEnd('.');
        if (request.HasLeftOrigin) cause += $", after a redirect to {RedirectPolicy.GetServer(request.Address)}";
        Uri? proxy = _proxy.IsBypassed(request.Address) ? null : _proxy.GetProxy(request.Address);
        if (proxy is null) return new(StatusRule.Unreachable($"The request to the origin failed: {cause}."));

        // Name only the proxy's host and port, because its URL can contain credentials.
        return new(StatusRule.Unreachable($"The request to the proxy {proxy.Authority} failed: {cause}. "
            + "To reach the origin directly, add its host to no_proxy."));
    }
}

using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using Pinyon.Values;

namespace Pinyon.Server.Loaders;

/// <summary>
/// Loads values from an HTTP origin, and takes each value's time to live from the response's caching headers.
/// </summary>
internal sealed class HttpLoader : IOriginLoader
{
    // The origin's status code determines the result of a load:
    //
    //   200, 203, 204   the body is the value, cached with its content type and tags for its freshness lifetime
    //   304             the cached value gets a new freshness lifetime; if the response describes another value, the
    //                   request is repeated without conditions
    //   a redirect      followed if RedirectPolicy allows it, and otherwise an outage
    //   anything else   "not found" or a failure, as StatusRule decides
    //
    // After redirects, the strictest response decides how the value is cached. A response without caching headers
    // stands for the group's options, unless it is a permanent redirect, which restricts nothing.
    //
    // Every request has the same headers, so a response that varies by request header can still be cached.
    //
    // This loader never blocks, so it continues on the thread that receives the response. Each await that returned to
    // the group's loader threads would wake one of them.
    private const int MaxRedirects = 5;

    /// <summary>The limit on a response's headers. The most tags that can be stored take 94 KB.</summary>
    private const int MaxHeaderKilobytes = 128;

    /// <summary>
    /// The factor by which the buffer for a body of unknown length grows. It is high, so that loads which wait for a
    /// larger buffer hold little memory meanwhile.
    /// </summary>
    private const int GrowthFactor = 8;

    private static readonly TimeSpan ConnectionLifetime = TimeSpan.FromMinutes(2);
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(5);

    private readonly HttpClient _client;
    private readonly OriginUrlTemplate _origin;
    private readonly HttpLoaderOptions _options;
    private readonly GroupOptions _group;
    private readonly OriginLog _log;
    private readonly RetryPauseTable _pauses;
    private readonly RedirectPolicy _redirects;
    private readonly EncodingRule _encoding;
    private readonly IWebProxy _proxy;
    private readonly string _requestHash;
    private readonly TimeProvider _time;

    /// <summary>Creates a loader with its own pool of HTTP connections.</summary>
    /// <param name="options">The origin, and how to reach it.</param>
    /// <param name="group">The group, whose options limit the connections and apply where headers are missing.</param>
    /// <param name="log">Receives hints about the origin's responses.</param>
    /// <param name="time">The clock that is used to compute the age of responses.</param>
    public HttpLoader(HttpLoaderOptions options, GroupOptions group, OriginLog log, TimeProvider time)
    {
        _options = options;
        _origin = options.Url;
        _group = group;
        _log = log;
        _time = time;
        _pauses = new RetryPauseTable(time);
        bool hasCredentials = options.HasCredentials || options.HasCredentialsInUrl;
        _redirects = new RedirectPolicy(_origin, options.Rules.RedirectTargets, hasCredentials);
        _encoding = new EncodingRule(options.Rules.ContentEncoding);
        _proxy = options.AllowsProxy
            ? HttpClient.DefaultProxy
            : new BypassingProxy(HttpClient.DefaultProxy, _origin.IsSameOrigin);
        _requestHash = HttpValidator.HashRequest(options.Headers);
        Quirks = new QuirkDetector(options.Rules, group, time);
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

    public string Name => _origin.Server;

    public string Identity => string.Join('\n', _options.Headers
        .Select(header => header.Identity)
        .Append(_options.Rules.ContentEncoding is { } handling ? $"content-encoding={handling}" : null)
        .OfType<string>()
        .Order(StringComparer.Ordinal)
        .Prepend(_origin.Identity));

    public QuirkDetector Quirks { get; }

    public void Dispose() => _client.Dispose();

    public async ValueTask<LoadResult> LoadAsync(
        CacheKey key, LoadContext context, CancellationToken cancellationToken)
    {
        if (_origin.GetUrl(key) is not { } address)
        {
            return LoadResult.NotFound;
        }

        if (_pauses.Find(key) is { } failure) return failure;
        var route = new Route(address) { Validator = HttpValidator.Parse(context.Validator, _requestHash) };
        try
        {
            return await FetchAsync(key, route, cancellationToken).ConfigureAwait(false);
        }
        catch (HttpRequestException exception) when (exception.HttpRequestError is HttpRequestError.NameResolutionError
            || exception.InnerException is SocketException { SocketErrorCode: SocketError.TryAgain })
        {
            return RequestFailed(route, "its host name does not resolve.");
        }
        catch (HttpRequestException exception)
            when (exception.HttpRequestError is HttpRequestError.InvalidResponse or HttpRequestError.ProxyTunnelError)
        {
            // Omit the exception's message. It quotes the response or the proxy's URL, which can contain credentials.
            return RequestFailed(route, $"{exception.HttpRequestError}.");
        }
        catch (HttpRequestException exception)
            when (exception.HttpRequestError is HttpRequestError.SecureConnectionError)
        {
            return StatusRule.Unreachable(DescribeTlsError(exception));
        }
        catch (HttpRequestException exception)
        {
            return RequestFailed(route, exception.Message);
        }
        catch (OperationCanceledException exception) when (exception.InnerException is TimeoutException)
        {
            return RequestFailed(route, $"no connection within {Quantity.FormatDuration(ConnectTimeout)}.");
        }
        catch (InvalidDataException exception)
        {
            return StatusRule.NeedsOption($"The origin's response cannot be decompressed: {exception.Message} "
                + "Set content-encoding=keep to store its bytes as they are.");
        }
        catch (IOException exception)
        {
            return LoadResult.Failed($"The origin's response ended early: {exception.Message}");
        }
    }

    /// <summary>Requests a URL, and follows the redirects that the group allows.</summary>
    private async Task<LoadResult> FetchAsync(CacheKey key, Route route, CancellationToken cancellationToken)
    {
        long requestTimestamp = _time.GetTimestamp();
        List<Freshness> hops = [];
        List<string> tags = [];
        for (int redirects = 0; redirects <= MaxRedirects; redirects++)
        {
            using HttpResponseMessage response = await SendAsync(route, cancellationToken).ConfigureAwait(false);
            DateTimeOffset received = _time.GetUtcNow();
            TimeSpan delay = _time.GetElapsedTime(requestTimestamp);
            Freshness hop = FreshnessCalculator.Calculate(response, received, delay, _options.Rules);
            tags.AddRange(OriginTags.FromHeaders(response.Headers));
            if (RedirectPolicy.GetTarget(route.Address, response) is not { } target)
            {
                LoadResult result = await ReadResultAsync(response, route, cancellationToken);
                _pauses.Record(key, response, result);
                if (result.IsFailure) return result;
                if (result.Status is LoadStatus.NotFound && _origin.FindPartWithEncodedSlash(key) is { } part)
                {
                    _log.WarnOnceAboutSlash(part);
                }

                // A validator belongs to one URL, and the next load may be redirected to another one.
                HttpValidator? confirmed = result.Status is LoadStatus.NotModified ? route.Validator : null;
                string? next = redirects > 0 ? null : HttpValidator.Create(response, received, _requestHash, confirmed);
                Freshness freshness = FindStrictest([.. hops, hop], result);
                result = freshness.ApplyTo(result with { Validator = next });
                Quirks.Record(response, route.Validator, freshness, result);
                return OriginTags.Apply(result, tags, _log);
            }

            if (_redirects.FindRefusal(target, response.StatusCode, route.HasLeftOrigin) is { } refusal) return refusal;
            if (!RedirectPolicy.IsPermanent(response.StatusCode) || hop != Freshness.Unspecified) hops.Add(hop);
            route.Address = target;
            route.Validator = null;
            route.HasLeftOrigin |= !_origin.IsSameOrigin(target);
        }

        return LoadResult.Failed($"The origin redirected more than {MaxRedirects} times.");
    }

    /// <summary>
    /// Sends a request. Repeats it without conditions if a 304 response describes another value, and without
    /// compression if the encoding is ambiguous. A 304 response that confirms the validator gets its stored headers.
    /// </summary>
    private async Task<HttpResponseMessage> SendAsync(Route route, CancellationToken cancellationToken)
    {
        string encodings = _encoding.AcceptedEncodings;
        using HttpRequestMessage request = CreateRequest(route, encodings);
        HttpResponseMessage response = await _client
            .SendAsync(request, HttpCompletionOption.ResponseHeadersRead, cancellationToken).ConfigureAwait(false);
        if (response.StatusCode is HttpStatusCode.NotModified && route.Validator is { } validator)
        {
            if (validator.IsConfirmedBy(response))
            {
                validator.AddStoredHeaders(response);
                return response;
            }

            route.Validator = null;
        }
        else
        {
            if (encodings is EncodingRule.Identity || !_encoding.IsAmbiguous(response)) return response;
            _encoding.AskForIdentity();
        }

        response.Dispose();
        return await SendAsync(route, cancellationToken).ConfigureAwait(false);
    }

    private HttpRequestMessage CreateRequest(Route route, string encodings)
    {
        var request = new HttpRequestMessage(HttpMethod.Get, route.Address);
        foreach (OriginHeader header in route.HasLeftOrigin ? [] : _options.Headers)
        {
            request.Headers.TryAddWithoutValidation(header.Name, header.Value);
        }

        if (!request.Headers.NonValidated.Contains("User-Agent")) request.Headers.Add("User-Agent", "pinyon");
        request.Headers.TryAddWithoutValidation("Accept-Encoding", encodings);
        route.Validator?.AddConditions(request);
        return request;
    }

    private Freshness FindStrictest(Freshness[] hops, LoadResult result)
    {
        TimeSpan? lifetime = result.Status is LoadStatus.NotFound ? _group.NotFoundTimeToLive : _group.LoadedTimeToLive;
        return hops.Aggregate((first, second) => first.Restrict(second, lifetime, _group.StaleIfError));
    }

    private async Task<LoadResult> ReadResultAsync(
        HttpResponseMessage response, Route route, CancellationToken cancellationToken)
    {
        switch ((int)response.StatusCode)
        {
            case 200 or 203:
                if (_encoding.IsAmbiguous(response)) return EncodingRule.StaysEncoded;
                _encoding.Apply(response.Content.Headers);
                return await ReadBodyAsync(response, cancellationToken);
            case 204:
                return LoadResult.Found(ReadOnlyMemory<byte>.Empty);
            case 304 when route.Validator is not null:
                return LoadResult.NotModified;
            default:
                return StatusRule.Classify(response, _options);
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

    private async Task<LoadResult> ReadBodyAsync(HttpResponseMessage response, CancellationToken cancellationToken)
    {
        // The length of a compressed body says nothing about the length of the value.
        bool isEncoded = response.Content.Headers.ContentEncoding.Count > 0;
        long? knownLength = isEncoded ? null : response.Content.Headers.ContentLength;
        if (knownLength > _options.MaxBytes)
        {
            return TooLarge();
        }

        await using Stream body = await ContentDecoder.OpenAsync(response.Content, cancellationToken);

        // Each buffer has one spare byte, so that a full buffer shows that the body is longer.
        long expectedLength = knownLength ?? (LoadBufferAllocator.MaxSmallBytes - 1);
        byte[] buffer = await LoadBufferAllocator.AllocateAsync((int)expectedLength + 1, cancellationToken);
        int length = 0;
        for (int read; (read = await body.ReadAsync(buffer.AsMemory(length), cancellationToken)) > 0;)
        {
            length += read;
            if (length > _options.MaxBytes) return TooLarge();
            if (length < buffer.Length) continue;

            int size = (int)Math.Min((long)GrowthFactor * length, _options.MaxBytes + 1);
            byte[] larger = await LoadBufferAllocator.AllocateAsync(size, cancellationToken);
            buffer.CopyTo(larger, 0);
            buffer = larger;
        }

        // Drop a content type that cannot be stored, instead of failing the load.
        string? contentType = response.Content.Headers.ContentType?.ToString();
        return LoadResult.Found(buffer.AsMemory(0, length)) with
        {
            ContentType = ContentTypes.IsValid(contentType) ? contentType : null,
            PooledArray = LoadBufferAllocator.AsPooled(buffer),
        };
    }

    private LoadResult RequestFailed(Route route, string reason)
    {
        string cause = reason.TrimEnd('.');
        if (route.HasLeftOrigin) cause += $", after a redirect to {RedirectPolicy.GetServer(route.Address)}";
        Uri? proxy = _proxy.IsBypassed(route.Address) ? null : _proxy.GetProxy(route.Address);
        if (proxy is null) return StatusRule.Unreachable($"The request to the origin failed: {cause}.");

        // Name only the proxy's host and port, because its URL can contain credentials.
        return StatusRule.Unreachable($"The request to the proxy {proxy.Authority} failed: {cause}. "
            + "To reach the origin directly, add its host to no_proxy.");
    }

    private LoadResult TooLarge() =>
        LoadResult.Failed($"The origin's response has more than {_options.MaxBytes} bytes (max-value-size).");

    /// <summary>The next request of one load, which changes with each redirect.</summary>
    private sealed class Route(Uri address)
    {
        public Uri Address { get; set; } = address;

        public HttpValidator? Validator { get; set; }

        /// <summary>Whether a redirect has led to another host. No later request has the group's headers.</summary>
        public bool HasLeftOrigin { get; set; }
    }
}

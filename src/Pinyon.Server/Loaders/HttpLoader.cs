using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using Microsoft.AspNetCore.WebUtilities;
using Pinyon.Server.Rest.Contracts;
using Pinyon.Values;

namespace Pinyon.Server.Loaders;

/// <summary>
/// Loads values from an HTTP origin, and takes each value's time to live from the response's caching headers.
/// </summary>
internal sealed class HttpLoader : IOriginLoader
{
    // The origin's status code determines the result of a load:
    //
    //   200, 204        the body is the value, cached with its content type and tags for its freshness lifetime
    //   304             the cached value gets a new freshness lifetime; if the response describes another value, the
    //                   request is repeated without conditions
    //   404, 410        not found, cached for the response's freshness lifetime
    //   a redirect      followed only if it stays at the scheme, host and port of the URL template
    //   other 4xx       the load fails, and the cached value is removed, except after 408 and 429, and after 401 if
    //                   the request had credentials, which may just be in the middle of their renewal
    //   anything else   the load fails, and the error message contains the status
    //
    // An error that a proxy marks as its own says nothing about the key, so the load just fails, whatever the status.
    //
    // After redirects, the strictest response decides how the value is cached. A response without caching headers
    // stands for the group's options, unless it is a permanent redirect, which restricts nothing.
    //
    // Every request has the same headers, so a response that varies by request header can still be cached.
    //
    // This loader never blocks, so it continues on the thread that receives the response. Each await that returned to
    // the group's loader threads would wake one of them.
    private const int MaxRedirects = 5;
    private const int MaxHeaderKilobytes = 32;

    /// <summary>
    /// The factor by which the buffer for a body of unknown length grows. It is high, so that loads which wait for a
    /// larger buffer hold little memory meanwhile.
    /// </summary>
    private const int GrowthFactor = 8;

    /// <summary>The number of consecutive values that must be expired on arrival before that is reported.</summary>
    private const int MinExpiredInARow = 2;

    private static readonly TimeSpan ConnectionLifetime = TimeSpan.FromMinutes(2);
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(5);

    private readonly HttpClient _client;
    private readonly OriginUrlTemplate _origin;
    private readonly HttpLoaderOptions _options;
    private readonly GroupOptions _group;
    private readonly OriginLog _log;
    private readonly RetryPauseTable _pauses;
    private readonly TimeProvider _time;
    private int _expiredInARow;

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
        var handler = new SocketsHttpHandler
        {
            AllowAutoRedirect = false,
            ConnectTimeout = ConnectTimeout,
            MaxConnectionsPerServer = group.MaxConcurrentLoads,
            MaxResponseHeadersLength = MaxHeaderKilobytes,
            // Reconnect periodically, so that DNS changes of the origin take effect.
            PooledConnectionLifetime = ConnectionLifetime,
            UseCookies = false,
            UseProxy = options.AllowsProxy,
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
        _client = new HttpClient(handler) { Timeout = Timeout.InfiniteTimeSpan };
        _client.DefaultRequestHeaders.UserAgent.ParseAdd("pinyon");
        _client.DefaultRequestHeaders.AcceptEncoding.ParseAdd(ContentDecoder.AcceptedEncodings);
        foreach (OriginHeader header in options.Headers)
        {
            _client.DefaultRequestHeaders.Remove(header.Name);
            _client.DefaultRequestHeaders.TryAddWithoutValidation(header.Name, header.Value);
        }
    }

    public string Name => _origin.Server;

    public string Identity => string.Join('\n', _options.Headers
        .Select(header => header.Identity)
        .OfType<string>()
        .Order(StringComparer.Ordinal)
        .Prepend(_origin.Identity));

    /// <summary>Whether the origin's headers have made the latest values expire on arrival.</summary>
    public bool AreValuesExpiredOnArrival => Volatile.Read(ref _expiredInARow) >= MinExpiredInARow;

    public void Dispose() => _client.Dispose();

    public async ValueTask<LoadResult> LoadAsync(
        CacheKey key, LoadContext context, CancellationToken cancellationToken)
    {
        if (_origin.GetUrl(key) is not { } address)
        {
            return LoadResult.NotFound;
        }

        if (_pauses.Find(key) is { } failure) return failure;
        try
        {
            return await FetchAsync(key, address, context.Validator, cancellationToken).ConfigureAwait(false);
        }
        catch (HttpRequestException exception) when (exception.HttpRequestError is HttpRequestError.NameResolutionError
            || exception.InnerException is SocketException { SocketErrorCode: SocketError.TryAgain })
        {
            return RequestFailed(address, "its host name does not resolve.");
        }
        catch (HttpRequestException exception)
            when (exception.HttpRequestError is HttpRequestError.InvalidResponse or HttpRequestError.ProxyTunnelError)
        {
            // Omit the exception's message. It quotes the response or the proxy's URL, which can contain credentials.
            return RequestFailed(address, $"{exception.HttpRequestError}.");
        }
        catch (HttpRequestException exception)
            when (exception.HttpRequestError is HttpRequestError.SecureConnectionError)
        {
            return Unreachable(DescribeTlsError(exception));
        }
        catch (HttpRequestException exception)
        {
            return RequestFailed(address, exception.Message);
        }
        catch (OperationCanceledException exception) when (exception.InnerException is TimeoutException)
        {
            return RequestFailed(address, $"no connection within {Quantity.FormatDuration(ConnectTimeout)}.");
        }
        catch (InvalidDataException exception)
        {
            return LoadResult.Failed($"The origin's response cannot be decompressed: {exception.Message}");
        }
        catch (IOException exception)
        {
            return LoadResult.Failed($"The origin's response ended early: {exception.Message}");
        }
    }

    /// <summary>Requests a URL, and follows redirects within the origin.</summary>
    private async Task<LoadResult> FetchAsync(
        CacheKey key, Uri address, string? validator, CancellationToken cancellationToken)
    {
        long requestTimestamp = _time.GetTimestamp();
        List<Freshness> hops = [];
        List<string> tags = [];
        for (int redirects = 0; redirects <= MaxRedirects; redirects++)
        {
            using HttpResponseMessage response =
                await SendAsync(address, validator, cancellationToken).ConfigureAwait(false);
            DateTimeOffset received = _time.GetUtcNow();
            TimeSpan delay = _time.GetElapsedTime(requestTimestamp);
            tags.AddRange(OriginTags.FromHeaders(response.Headers));
            if (GetRedirectTarget(address, response) is not { } target)
            {
                LoadResult result = await ReadResultAsync(response, validator, cancellationToken);
                if (result.IsFailure) return _pauses.Record(key, response, result);
                if (result.Status is LoadStatus.NotFound && _origin.FindPartWithEncodedSlash(key) is { } part)
                {
                    _log.WarnOnceAboutSlash(part);
                }

                // A validator belongs to one URL, and the next load may be redirected to another one.
                string? confirmed = result.Status is LoadStatus.NotModified ? validator : null;
                string? next = redirects == 0 ? HttpValidator.Create(response, received, confirmed) : null;
                hops.Add(FreshnessCalculator.Calculate(response, received, delay));
                return OriginTags.Apply(ApplyStrictest(hops, result with { Validator = next }), tags, _log);
            }

            if (!_origin.IsSameOrigin(target))
            {
                // Name only the target's host, because the rest of a URL can contain credentials.
                return LoadResult.Failed(
                    $"The origin redirected to {target.Scheme}://{target.Authority}. Redirects to another scheme, host "
                    + "or port are not followed; configure the final URL as the group's origin.");
            }

            Freshness hop = FreshnessCalculator.Calculate(response, received, delay);
            bool isPermanent = response.StatusCode is HttpStatusCode.Moved or HttpStatusCode.PermanentRedirect;
            if (!isPermanent || hop != Freshness.Unspecified) hops.Add(hop);
            address = target;
            validator = null;
        }

        return LoadResult.Failed($"The origin redirected more than {MaxRedirects} times.");
    }

    /// <summary>Sends a request. A 304 response that it returns confirms <paramref name="validator"/>.</summary>
    private async Task<HttpResponseMessage> SendAsync(
        Uri address, string? validator, CancellationToken cancellationToken)
    {
        using var request = new HttpRequestMessage(HttpMethod.Get, address);
        HttpValidator.AddConditions(request, validator);
        HttpResponseMessage response = await _client
            .SendAsync(request, HttpCompletionOption.ResponseHeadersRead, cancellationToken).ConfigureAwait(false);
        if (validator is null || response.StatusCode is not HttpStatusCode.NotModified) return response;
        if (HttpValidator.IsConfirmedBy(response, validator)) return response;

        response.Dispose();
        response = await SendAsync(address, validator: null, cancellationToken);
        if (response.StatusCode is not HttpStatusCode.NotModified) return response;

        response.Dispose();
        throw new HttpRequestException("it responded with 304 Not Modified to a request without conditions.");
    }

    private LoadResult ApplyStrictest(List<Freshness> hops, LoadResult result)
    {
        bool isMissing = result.Status is LoadStatus.NotFound;
        TimeSpan? lifetime = isMissing ? _group.NotFoundTimeToLive : _group.LoadedTimeToLive;
        Freshness freshness = hops.Aggregate((first, second) => first.Restrict(second, lifetime, _group.StaleIfError));
        if (_options.OverridesCacheHeaders) freshness = Freshness.Unspecified with { IsPrivate = freshness.IsPrivate };
        if (!isMissing)
        {
            // Concurrent loads may lose an increment, which only delays the report.
            int count = Math.Min(Volatile.Read(ref _expiredInARow) + 1, MinExpiredInARow);
            Volatile.Write(ref _expiredInARow, freshness.IsUnusableOnArrival ? count : 0);
        }

        return freshness.ApplyTo(result);
    }

    /// <summary>Returns the absolute URL to which a response redirects, or null if it is no valid redirect.</summary>
    private static Uri? GetRedirectTarget(Uri address, HttpResponseMessage response)
    {
        bool isRedirect = (int)response.StatusCode is 300 or 301 or 302 or 303 or 307 or 308;
        if (!isRedirect || response.Headers.Location is not { } location) return null;

        // Parse the address again, because a relative URL cannot be resolved against one that is not canonicalized.
        return Uri.TryCreate(new Uri(address.OriginalString), location, out Uri? target) ? target : null;
    }

    private async Task<LoadResult> ReadResultAsync(
        HttpResponseMessage response, string? validator, CancellationToken cancellationToken)
    {
        if (response.StatusCode is HttpStatusCode.NotModified && validator is not null)
        {
            HttpValidator.AddStoredHeaders(response, validator);
            return LoadResult.NotModified;
        }

        int status = (int)response.StatusCode;
        return status switch
        {
            200 => await ReadBodyAsync(response, cancellationToken),
            204 => LoadResult.Found(ReadOnlyMemory<byte>.Empty),
            _ when IsProxyError(response) => Unreachable(
                $"A proxy responded with {status} instead of the origin. "
                + "To reach the origin directly, add its host to no_proxy."),
            404 or 410 => LoadResult.NotFound,
            401 when _options.HasCredentials =>
                Denied(LoadResult.Failed($"{Describe(status)} Check the group's credentials.")),
            401 or 403 => Denied(LoadResult.Refused(Describe(status))),
            >= 400 and < 500 and not (408 or 429) => LoadResult.Refused(Describe(status)),
            _ => LoadResult.Failed(Describe(status)),
        };
    }

    // RFC 9209 defines the parameter "error" of Proxy-Status. Squid has its own header instead.
    private static bool IsProxyError(HttpResponseMessage response)
    {
        if (response.Headers.Contains("X-Squid-Error")) return true;
        if (!response.Headers.TryGetValues("Proxy-Status", out IEnumerable<string>? values)) return false;
        return values
            .SelectMany(value => value.Split(';', StringSplitOptions.TrimEntries))
            .Any(parameter => parameter.StartsWith("error=", StringComparison.Ordinal));
    }

    // Uses the standard reason phrase, because the origin's own phrase can quote credentials from the URL.
    private static string Describe(int status) => OriginErrors.Describe(status, ReasonPhrases.GetReasonPhrase(status));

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
        };
    }

    private LoadResult RequestFailed(Uri address, string reason)
    {
        bool isDirect = !_options.AllowsProxy || HttpClient.DefaultProxy.IsBypassed(address);
        Uri? proxy = isDirect ? null : HttpClient.DefaultProxy.GetProxy(address);
        if (proxy is null) return Unreachable($"The request to the origin failed: {reason}");

        // Name only the proxy's host and port, because its URL can contain credentials.
        return Unreachable($"The request to the proxy {proxy.Authority} failed: {reason.TrimEnd('.')}. "
            + "To reach the origin directly, add its host to no_proxy.");
    }

    private static LoadResult Unreachable(string message) =>
        LoadResult.Failed(message) with { Fault = OriginFault.Unreachable };

    private static LoadResult Denied(LoadResult failure) => failure with { Fault = OriginFault.Denied };

    private LoadResult TooLarge() =>
        LoadResult.Failed($"The origin's response has more than {_options.MaxBytes} bytes (max-value-size).");
}

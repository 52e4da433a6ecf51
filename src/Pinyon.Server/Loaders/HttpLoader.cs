using System.Net.Http.Headers;
using System.Security.Cryptography;
using Pinyon.Server.Files;
using Pinyon.Values;

namespace Pinyon.Server.Loaders;

/// <summary>
/// Loads values from an HTTP origin, and takes each value's time to live from the response's caching headers.
/// </summary>
internal sealed class HttpLoader : IOriginLoader, IFileOrigin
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
    // A value that turns out to be too large is requested again with a range for its first bytes. That response proves
    // that the origin supports ranges, and becomes the description of a file. The same request revalidates the file,
    // also after a redirect, and notices other first bytes under a repeated ETag.
    //
    // This loader never blocks, so it continues on the thread that receives the response. Each await that returned to
    // the group's loader threads would wake one of them.

    /// <summary>The length of <see cref="FileDescription.Head"/>, which even a slow origin sends quickly.</summary>
    private const int HeadLength = 16 << 10;

    private const string FileValidatorPrefix = "file ";

    private readonly OriginClient _client;
    private readonly OriginUrlTemplate _origin;
    private readonly HttpLoaderOptions _options;
    private readonly GroupOptions _group;
    private readonly OriginLog _log;
    private readonly RetryPauseTable _pauses;
    private readonly EncodingRule _encoding;
    private readonly string _requestHash;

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
        _pauses = new RetryPauseTable(time);
        _encoding = new EncodingRule(options.Rules.ContentEncoding);
        _client = new OriginClient(options, group, _encoding, time);
        _requestHash = HttpValidator.HashRequest(options.Headers);
        Quirks = new QuirkDetector(options.Rules, group, time);
        Identity = string.Join('\n', options.Headers
            .Select(header => header.Identity)
            .Append(options.Rules.ContentEncoding is { } handling ? $"content-encoding={handling}" : null)
            .OfType<string>()
            .Order(StringComparer.Ordinal)
            .Prepend(_origin.Identity));
    }

    public string Name => _origin.Server;

    public string Identity { get; }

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
        try
        {
            return await FetchAsync(new Load(key, address, context, cancellationToken)).ConfigureAwait(false);
        }
        catch (InvalidDataException exception)
        {
            return StatusRule.NeedsOption($"The origin's response cannot be decompressed: {exception.Message} "
                + "Set content-encoding=keep to store its bytes as they are.");
        }
        catch (IOException exception)
        {
            return OriginException.ToResult(exception);
        }
    }

    public async Task<Stream?> OpenAsync(FileRange range, CancellationToken cancellationToken)
    {
        if (_origin.GetUrl(range.Key) is not { } address) return null;
        if (_pauses.Find(range.Key) is { } pause) throw new OriginException(pause);

        var request = new OriginRequest(address) { Range = new RangeHeaderValue(range.Start, range.End - 1) };
        HttpResponseMessage response = await _client.GetAsync(request, cancellationToken).ConfigureAwait(false);
        _encoding.Apply(response.Content.Headers);
        LoadResult status = RangeResponse.IsAboutBytes(response)
            ? LoadResult.NotFound
            : StatusRule.Classify(response, _options);
        _pauses.Record(range.Key, response, status);
        if (RangeResponse.FindObstacle(response, request) is null
            && RangeResponse.GetVersion(response, request, Identity) == range.Version)
        {
            // Disposing the body ends the response.
            return await response.Content.ReadAsStreamAsync(cancellationToken).ConfigureAwait(false);
        }

        response.Dispose();
        return status.IsFailure ? throw new OriginException(status) : null;
    }

    // Drops a content type that cannot be stored, instead of failing the load.
    private static string? GetContentType(HttpResponseMessage response) =>
        response.Content.Headers.ContentType?.ToString() is var type && ContentTypes.IsValid(type) ? type : null;

    private async Task<LoadResult> FetchAsync(Load load)
    {
        // 1. A key that was a file is most likely still one.
        FileLimits? files = _options.Files;
        bool wasFile = load.Context.Validator?.StartsWith(FileValidatorPrefix, StringComparison.Ordinal) is true;
        if (wasFile && files is not null && await FetchFileAsync(load, files) is { } same) return same;

        // 2. Request the whole value.
        long maxLength = files?.Threshold ?? _options.MaxBytes;
        if (await FetchValueAsync(load, maxLength).ConfigureAwait(false) is { } value) return value;

        // 3. Describe a longer value as a file. Otherwise load it whole, if a lowered threshold has stopped that.
        load.Context.ReportProgress?.Invoke();
        if (files is not null && await FetchFileAsync(load, files) is { } file) return file;
        if (maxLength < _options.MaxBytes && await FetchValueAsync(load, _options.MaxBytes) is { } whole) return whole;

        string cause = load.Obstacle is null
            ? ""
            : $", and cannot be loaded in slices, because {load.Obstacle}. Raise max-value-size to load it whole";
        return LoadResult.Failed(
            $"The origin's response has more than {_options.MaxBytes} bytes (max-value-size){cause}.");
    }

    /// <summary>Returns null if the value is longer than <paramref name="maxLength"/>.</summary>
    private async Task<LoadResult?> FetchValueAsync(Load load, long maxLength)
    {
        var request = new OriginRequest(load.Address)
        {
            Validator = HttpValidator.Parse(load.Context.Validator, _requestHash),
        };
        using HttpResponseMessage response = await _client.GetAsync(request, load.Cancellation).ConfigureAwait(false);
        LoadResult? result = (int)response.StatusCode switch
        {
            200 or 203 => await ReadBodyAsync(response, maxLength, load),
            204 => LoadResult.Found(ReadOnlyMemory<byte>.Empty),
            304 when request.Validator is not null => LoadResult.NotModified,
            _ => StatusRule.Classify(response, _options),
        };
        if (result is null) return null;

        // A validator belongs to one URL, and the next load may be redirected to another one.
        HttpValidator? confirmed = result.Status is LoadStatus.NotModified ? request.Validator : null;
        string? next = request.Redirects > 0 || result.IsFailure
            ? null
            : HttpValidator.Create(response, request.ReceivedAt, _requestHash, confirmed);
        return Complete(load.Key, request, response, result with { Validator = next });
    }

    /// <summary>Returns null if the value cannot be a file.</summary>
    private async Task<LoadResult?> FetchFileAsync(Load load, FileLimits files)
    {
        var request = new OriginRequest(load.Address) { Range = new RangeHeaderValue(0, HeadLength - 1) };
        using HttpResponseMessage response = await _client.GetAsync(request, load.Cancellation).ConfigureAwait(false);
        if (!RangeResponse.IsAboutBytes(response))
        {
            return Complete(load.Key, request, response, StatusRule.Classify(response, _options));
        }

        _encoding.Apply(response.Content.Headers);
        load.Obstacle = RangeResponse.FindObstacle(response, request);
        if (load.Obstacle is not null || !files.Covers(RangeResponse.GetFileLength(response))) return null;

        var head = new byte[HeadLength];
        await using Stream body = await response.Content.ReadAsStreamAsync(load.Cancellation);
        await body.ReadExactlyAsync(head, load.Cancellation);
        var file = new FileDescription(
            RangeResponse.GetFileLength(response), RangeResponse.GetVersion(response, request, Identity))
        {
            Generation = BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong))),
            Source = IFileOrigin.HashSource(Identity, load.Key),
            SliceLength = files.SliceLength,
            Head = head,
        };

        // The validator covers everything that the old description would keep.
        string? contentType = GetContentType(response);
        string[] facts = [$"{file.Version} {StableHash.Of(head)} {_requestHash} {contentType}", .. request.Tags];
        string validator = $"{FileValidatorPrefix}{IFileOrigin.HashVersion(facts):x}";
        LoadResult result = validator == load.Context.Validator
            ? LoadResult.NotModified
            : LoadResult.Found(file.Encode()) with { Type = EntryType.File, ContentType = contentType };
        return Complete(load.Key, request, response, result with { Validator = validator });
    }

    /// <summary>Applies the caching headers and the tags of all responses to the result of the last one.</summary>
    private LoadResult Complete(CacheKey key, OriginRequest request, HttpResponseMessage response, LoadResult result)
    {
        _pauses.Record(key, response, result);
        if (result.IsFailure) return result;
        if (result.Status is LoadStatus.NotFound && _origin.FindPartWithEncodedSlash(key) is { } part)
        {
            _log.WarnOnceAboutSlash(part);
        }

        TimeSpan? lifetime = result.Status is LoadStatus.NotFound ? _group.NotFoundTimeToLive : _group.LoadedTimeToLive;
        Freshness freshness =
            request.Hops.Aggregate((first, second) => first.Restrict(second, lifetime, _group.StaleIfError));
        result = freshness.ApplyTo(result);
        Quirks.Record(response, request.Validator, freshness, result);
        return OriginTags.Apply(result, request.Tags, _log);
    }

    private async Task<LoadResult?> ReadBodyAsync(HttpResponseMessage response, long maxLength, Load load)
    {
        if (_encoding.IsAmbiguous(response)) return EncodingRule.StaysEncoded;
        _encoding.Apply(response.Content.Headers);

        // The length of a compressed body says nothing about the length of the value.
        bool isEncoded = response.Content.Headers.ContentEncoding.Count > 0;
        long? knownLength = isEncoded ? null : response.Content.Headers.ContentLength;
        if (knownLength > maxLength) return null;

        await using Stream body = await ContentDecoder.OpenAsync(response.Content, load.Cancellation);
        LoadResult? value = await BodyReader.ReadAsync(body, knownLength, maxLength, load.Context, load.Cancellation);
        return value is null ? null : value with { ContentType = GetContentType(response) };
    }

    /// <summary>One load, which can take several requests.</summary>
    private sealed record Load(CacheKey Key, Uri Address, LoadContext Context, CancellationToken Cancellation)
    {
        /// <summary>The result of the latest <see cref="RangeResponse.FindObstacle"/>.</summary>
        public string? Obstacle { get; set; }
    }
}

using System.Globalization;
using Pinyon.Server.Access;
using Pinyon.Server.Api;
using Pinyon.Server.Files;
using Pinyon.Server.Http;
using Pinyon.Server.Http.Requests;
using Pinyon.Server.Http.Responses;
using Pinyon.Server.Rest.Contracts;
using Pinyon.Values;

namespace Pinyon.Server.Rest.Data;

/// <summary>Handles the REST requests that read one key.</summary>
/// <param name="collections">Exports Redis collections.</param>
/// <param name="streaming">Streams large values to the client.</param>
/// <param name="time">The clock for <see cref="HalfCloseTimeout"/>.</param>
internal sealed class KeyReadHandler(CollectionConverter collections, StreamingResponse streaming, TimeProvider time)
{
    /// <summary>
    /// How long a request for a load lease continues after its client has finished sending. Such a client has usually
    /// disconnected, and a lease that it received would make all other callers wait until the lease expires.
    /// </summary>
    private static readonly TimeSpan HalfCloseTimeout = TimeSpan.FromMilliseconds(250);

    private static readonly ProblemResponse NotFound = new(ApiError.KeyNotFound);
    private static readonly ProblemResponse ConditionFailed = new(ApiError.ConditionFailed);
    private static readonly ProblemResponse RangeNotSatisfiable = new(ApiError.RangeNotSatisfiable);

    private static readonly ProblemResponse LeaseGranted = new(
        ApiError.KeyNotFound,
        $"The key has no entry, and you hold its lease. Send this {RestHeaders.Lease} header with your PUT.");

    /// <summary>Handles GET and HEAD of a value. A plain GET is the server's most frequent request.</summary>
    public Task GetAsync(RestRequest request) => IsPlainGet(request)
        ? GetAsync(request.Context, request.ServedGroup, request.Key)
        : GetWithOptionsAsync(request);

    public static async Task ExplainAsync(RestRequest request)
    {
        KeyExplanation key = await request.ServedGroup.ExplainAsync(request.Key, request.Aborted);
        var report = new KeyReport
        {
            Slot = key.Slot,
            Owner = key.Owner.Name,
            Replicas = [.. key.Replicas.Select(member => member.Name)],
            FallbackNodes = [.. key.FallbackNodes.Select(member => member.Name)],
            Found = key.IsFound,
            Stale = key.IsStale,
            ServedStale = key.IsServedStale,
            MissCause = key.MissCause is { } cause ? SnakeCase<MissCause>.Of(cause) : null,
            MissingForMs = JsonFields.Milliseconds(key.MissingFor),
            CachedAsNotFound = key.IsCachedAsNotFound,
            Type = key.Type,
            Length = key.Length,
            Tags = key.IsFound || key.IsStale ? key.Tags : null,
            Version = JsonFields.Version(key.Version),
            AgeMs = JsonFields.Milliseconds(key.Age),
            TtlMs = JsonFields.Milliseconds(key.TimeToLive),
            Hot = key.IsHot,
            NearCacheHolders = key.LeaseHolders,
        };
        await request.WriteJsonAsync(report, RestJsonContext.Strict.KeyReport);
    }

    private static bool IsPlainGet(in RestRequest request)
    {
        HttpRequest http = request.Context.Request;
        IHeaderDictionary headers = http.Headers;
        int optionHeaders = headers.IfNoneMatch.Count + headers.IfMatch.Count + headers.Range.Count;
        return optionHeaders == 0 && request.Query.IsEmpty && http.Method is "GET";
    }

    private static CancellationToken GetInputEnded(HttpContext context) =>
        context.Features.Get<ClientInput>()?.Ended ?? default;

    private async Task GetAsync(HttpContext context, ServedGroup group, CacheKey key)
    {
        using var buffer = new ValueBuffer();
        if (await group.GetValueOrFileAsync(key, buffer, context.RequestAborted) is not { } entry)
        {
            await SendNotFoundAsync(context);
            return;
        }

        if (entry.Type is EntryType.File)
        {
            await SendFileAsync(context, group, key, entry);
            return;
        }

        await using Stream? stream = entry.Stream;
        WriteVersionHeaders(context.Response, group, entry.ETagVersion, entry.TimeToLive, entry.CacheStatus);
        WriteContentHeaders(context, entry.ContentType, entry.Flags);
        await streaming.SendAsync(context, entry, buffer, ValueFraming.None);
    }

    private async Task SendFileAsync(HttpContext context, ServedGroup group, CacheKey key, CacheEntry description)
    {
        var read = new ValueRead(key, ByteRange.All, Load: true) { InputEnded = GetInputEnded(context) };
        await using CacheEntryStream? file = await group.OpenFileAsync(read, description, context.RequestAborted);
        await SendAsync(context, group, file, conditions: default, range: null);
    }

    private async Task GetWithOptionsAsync(RestRequest request)
    {
        // 1. Validate the whole request, so that a malformed request starts no load and takes no lease.
        HttpContext context = request.Context;
        bool isHead = HttpMethods.IsHead(context.Request.Method);
        bool load = request.Query.GetBoolean(DataParameters.Load) ?? true;
        TimeSpan? leaseDuration = request.Query.GetDuration(DataParameters.Lease);
        var conditions = Preconditions.Parse(context.Request.Headers);
        RangeRequest? range = isHead ? null : RangeRequest.Parse(context.Request.Headers);
        if (leaseDuration is not null && isHead) throw ApiException.Invalid("Only GET can request a lease.");
        if (leaseDuration is not null
            && request.Grant.CheckGroup(request.ServedGroup.Name, ClientPermissions.Write) is { } denial)
        {
            await HttpResponses.WriteErrorAsync(context, RequestError.Denied(denial));
            return;
        }

        if (request.Query.GetBoolean(DataParameters.Collections) is true)
        {
            if (leaseDuration is not null) throw ApiException.Invalid("collections cannot be combined with lease.");
            await using CacheEntryStream? any =
                await request.ServedGroup.OpenAnyTypeAsync(request.Key, request.Aborted);
            await SendAsync(context, request.ServedGroup, any, conditions, range: null);
            return;
        }

        // 2. Read the value from the first byte that is needed. HEAD needs none.
        var read = new ValueRead(request.Key, isHead ? ByteRange.None : range?.Bytes ?? ByteRange.All, load)
        {
            NeedsBytes = found => conditions.Hold(found) && range?.AppliesTo(found) is not false,
            InputEnded = GetInputEnded(context),
        };
        await using CacheEntryStream? value = leaseDuration is { } duration
            ? await OpenOrLeaseAsync(request, read, duration)
            : await request.ServedGroup.OpenAsync(read, request.Aborted);
        if (value is null || range is null || range.AppliesTo(value))
        {
            await SendAsync(context, request.ServedGroup, value, conditions, range);
            return;
        }

        // 3. If-Range has failed, so the client needs the whole value instead.
        await value.DisposeAsync();
        read = read with { Range = ByteRange.All, NeedsBytes = conditions.Hold };
        await using CacheEntryStream? whole = await request.ServedGroup.OpenAsync(read, request.Aborted);
        await SendAsync(context, request.ServedGroup, whole, conditions, range: null);
    }

    /// <summary>Opens a value. If the key is missing, puts its load lease into the response and returns null.</summary>
    private async ValueTask<CacheEntryStream?> OpenOrLeaseAsync(RestRequest request, ValueRead read, TimeSpan duration)
    {
        GetOrLeaseResult result = await WaitForValueOrLeaseAsync(request, duration, read.Load);
        if (result.Entry is not { } entry)
        {
            request.Context.Response.Headers[RestHeaders.Lease] = result.Lease.ToString();
            return null;
        }

        if (read.Range.Start.Equals(Index.Start)) return new CacheEntryStream(entry);

        // The value exists, but the client wants a later part of it.
        if (entry.Stream is { } stream) await stream.DisposeAsync();
        return await request.ServedGroup.OpenAsync(read, request.Aborted);
    }

    private async ValueTask<GetOrLeaseResult> WaitForValueOrLeaseAsync(
        RestRequest request, TimeSpan duration, bool load)
    {
        using var abandoned = new CancellationTokenSource(Timeout.InfiniteTimeSpan, time);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(abandoned.Token, request.Aborted);
        await using CancellationTokenRegistration registration =
            GetInputEnded(request.Context).Register(() => abandoned.CancelAfter(HalfCloseTimeout));
        try
        {
            return await request.ServedGroup.GetOrLeaseAsync(request.Key, duration, load, linked.Token);
        }
        catch (OperationCanceledException) when (abandoned.IsCancellationRequested)
        {
            throw ApiException.Invalid("A client that waits for a lease must not close its side of the connection.");
        }
    }

    /// <summary>Evaluates the conditions in the order of RFC 9110, section 13.2.2, and sends the response.</summary>
    private Task SendAsync(
        HttpContext context, ServedGroup group, CacheEntryStream? value, Preconditions conditions, RangeRequest? range)
    {
        HttpResponse response = context.Response;
        if (value is null) return SendNotFoundAsync(context);

        WriteVersionHeaders(response, group, value.ETagVersion, value.TimeToLive, value.CacheStatus);
        if (!conditions.IfMatchHolds(value)) return ConditionFailed.WriteAsync(context);
        if (!conditions.IfNoneMatchHolds(value))
        {
            response.StatusCode = StatusCodes.Status304NotModified;
            return Task.CompletedTask;
        }

        if (range is not null && value.Position == value.Length)
        {
            response.Headers.ContentRange = $"bytes */{value.Length}";
            return RangeNotSatisfiable.WriteAsync(context);
        }

        WriteContentHeaders(context, value.ContentType, value.Flags);
        if (value.Type is EntryType.File) response.Headers[RestHeaders.Type] = RestHeaders.FileType;
        else if (value.Type is not EntryType.String) return collections.ExportAsync(context, value);
        if (range is null) return streaming.SendAsync(context, value.Unread, value.Length);

        long last = range.Bytes.Locate(value.Length).End - 1;
        response.StatusCode = StatusCodes.Status206PartialContent;
        response.Headers.ContentRange = $"bytes {value.Position}-{last}/{value.Length}";
        return streaming.SendAsync(context, value.Unread, last - value.Position + 1);
    }

    // Other caches must not store a miss, because the origin's "not found" may have been private.
    private static Task SendNotFoundAsync(HttpContext context)
    {
        context.Response.Headers.CacheControl = "no-store";
        return (context.Response.Headers.ContainsKey(RestHeaders.Lease) ? LeaseGranted : NotFound).WriteAsync(context);
    }

    private static void WriteVersionHeaders(
        HttpResponse response, ServedGroup group, ulong version, TimeSpan? ttl, CacheStatus status)
    {
        EntityTags.Write(response, version);
        ValueResponder.WriteCacheHeaders(response, status, group.Options.HasLoader);
        if (status.Kind is not CacheStatusKind.Private && JsonFields.Milliseconds(ttl) is { } milliseconds)
        {
            response.Headers[RestHeaders.TimeToLive] = milliseconds.ToString(CultureInfo.InvariantCulture);
        }
    }

    private static void WriteContentHeaders(HttpContext context, string? storedContentType, uint flags)
    {
        StoredContentPolicy.SetContentType(context, ServedGroup.GetContentType(storedContentType, flags));
        context.Response.Headers.AcceptRanges = "bytes";
    }
}

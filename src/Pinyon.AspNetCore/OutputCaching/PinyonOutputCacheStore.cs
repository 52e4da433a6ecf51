using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.ExceptionServices;
using Microsoft.AspNetCore.OutputCaching;
using Pinyon.AspNetCore.Distributed;
using Pinyon.AspNetCore.Hybrid.Calls;
using Pinyon.AspNetCore.Hybrid.Freshness;
using Pinyon.AspNetCore.Hybrid.Tiers;
using Pinyon.AspNetCore.Serialization;

namespace Pinyon.AspNetCore.OutputCaching;

/// <summary>
/// Stores the responses of ASP.NET Core output caching in a cache group. Failures are thrown; the output cache
/// middleware logs them and serves the request without the cache. A failed eviction is replayed, and until then all
/// reads of this instance miss, because a read does not learn the tags of its response.
/// </summary>
/// <remarks>
/// Each key ends with the <see cref="BuildIdentity"/>, so that no instance serves the markup of another build. Tags and
/// the beginnings of keys are the same in all builds, so a removal reaches the pages of all builds.
/// </remarks>
/// <param name="group">The group of the output cache.</param>
/// <param name="maxLocalBytes">The size of the in-process (L1) cache of pages.</param>
internal sealed class PinyonOutputCacheStore(CacheGroup group, long maxLocalBytes)
    : IOutputCacheBufferStore, IDisposable
{
    private readonly PageReader _reader = new(group, maxLocalBytes);

    public PageFlightTable Flights { get; } = new();

    public async ValueTask<byte[]?> GetAsync(string key, CancellationToken cancellationToken)
    {
        CallerContext.LeaveInAsyncMethod();
        ArgumentNullException.ThrowIfNull(key);

        // The middleware only reads the array, but any other caller may modify it.
        PageRequest? request = PageTrackingPolicy.CurrentRequest;
        return request?.TryRemoveMark(ref key) is true
            ? await FindOrWaitAsync(key, request)
            : (await _reader.ReadAsync(key, request?.Freshness, cancellationToken))?.AsSpan().ToArray();
    }

    public async ValueTask<bool> TryGetAsync(string key, PipeWriter destination, CancellationToken cancellationToken)
    {
        CallerContext.LeaveInAsyncMethod();
        ArgumentNullException.ThrowIfNull(key);
        ArgumentNullException.ThrowIfNull(destination);
        PageRequest? request = PageTrackingPolicy.CurrentRequest;
        byte[]? page = await (request?.TryRemoveMark(ref key) is true
            ? FindOrWaitAsync(key, request)
            : _reader.ReadAsync(key, request?.Freshness, cancellationToken));
        if (page is null) return false;

        await destination.WriteAsync(page, cancellationToken);
        return true;
    }

    public ValueTask SetAsync(
        string key, byte[] value, string[]? tags, TimeSpan validFor, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(value);
        return SetAsync(key, new ReadOnlySequence<byte>(value), tags, validFor, cancellationToken);
    }

    public ValueTask SetAsync(
        string key,
        ReadOnlySequence<byte> value,
        ReadOnlyMemory<string> tags,
        TimeSpan validFor,
        CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(key);
        PageRequest? request = PageTrackingPolicy.StoringRequest;
        request?.LimitUnseenSource();
        return request?.TryRemoveMark(ref key) is true && request.Flight is not null
            ? WriteAndShareAsync(key, value, tags, validFor, request, cancellationToken)
            : WriteAsync(key, value, tags, validFor, request, cancellationToken);
    }

    public async ValueTask EvictByTagAsync(string tag, CancellationToken cancellationToken)
    {
        CallerContext.LeaveInAsyncMethod();
        await new TagRemover([group], pages: []).RemoveAsync([KeyNormalizer.ToTag(tag)], cancellationToken);
    }

    public void Dispose() => _reader.Dispose();

    private static ReadOnlySequence<byte> Prepend(TableReads reads, in ReadOnlySequence<byte> response)
    {
        var buffer = new ByteWriter(checked(reads.Length + (int)response.Length));
        reads.Write(buffer);
        foreach (ReadOnlyMemory<byte> segment in response) buffer.Write(segment.Span);
        return new ReadOnlySequence<byte>(buffer.WrittenMemory);
    }

    // Returns null if the request has to render the page. A failed lookup is thrown only then, so that the requests
    // still share their renderings while the cache is unavailable.
    // An aborted request waits too, because the middleware would take its cancellation for a miss, and run the handler.
    private async ValueTask<byte[]?> FindOrWaitAsync(string key, PageRequest request)
    {
        ExceptionDispatchInfo? failure = null;
        while (true)
        {
            try
            {
                if (await _reader.ReadAsync(key, request.Freshness, CancellationToken.None) is { } page) return page;
            }
            catch (CacheException exception)
            {
                failure = ExceptionDispatchInfo.Capture(exception);
            }

            PageFlightResult result = await Flights.JoinOrStartAsync(key, request);
            if (result.Page is not null) return result.Page;
            if (!result.MustRender) continue;

            request.BeginRendering();
            failure?.Throw();
            return null;
        }
    }

    private async ValueTask WriteAndShareAsync(
        string key,
        ReadOnlySequence<byte> value,
        ReadOnlyMemory<string> tags,
        TimeSpan validFor,
        PageRequest request,
        CancellationToken cancellationToken)
    {
        CallerContext.LeaveInAsyncMethod();
        PageFlightTable.Flight flight = request.Flight!;
        try
        {
            await WriteAsync(key, value, tags, validFor, request, cancellationToken);

            // Fetch the page into L1 once, instead of once for each waiting request.
            if (flight.HasWaiters) await _reader.ReadAsync(key, request.Freshness, cancellationToken);
        }
        finally
        {
            flight.Complete(flight.HasWaiters ? value.ToArray() : null);
        }
    }

    private ValueTask WriteAsync(
        string key,
        ReadOnlySequence<byte> value,
        ReadOnlyMemory<string> tags,
        TimeSpan validFor,
        PageRequest? request,
        CancellationToken cancellationToken)
    {
        // An owner that has just joined or returned may not know of the removal yet.
        if (request?.IsRemoved(tags.ToArray()) is true) return default;

        long now = group.Api.L2.EntryTime.Now;
        long remaining = (request?.Inherited.ExpiresAt ?? long.MaxValue) - now;
        var entry = new CacheValue
        {
            TimeToLive = remaining < validFor.TotalMilliseconds ? TimeSpan.FromMilliseconds(remaining) : validFor,
            Tags = request?.GetTags(tags.ToArray()) ?? KeyNormalizer.ToTags(tags.ToArray()),
        };
        if (request?.Inherited.Reads is { } reads)
        {
            long timeToLive = EntryLifetime.ToMilliseconds(entry.TimeToLive, 0);
            entry = entry with { Flags = PageReader.HasReadsFlag, TimeToLive = TimeSpan.FromMilliseconds(timeToLive) };
            value = Prepend(reads.Shift(-(now + timeToLive)), value);
        }

        var cacheKey = _reader.ToCacheKey(key);
        return GroupBuffers.WriteAsync(group, cacheKey, value, entry, request?.StartVersion, cancellationToken);
    }
}

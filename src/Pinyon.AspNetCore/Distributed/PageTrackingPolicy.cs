using Microsoft.AspNetCore.OutputCaching;
using Pinyon.AspNetCore.Serialization;
using Pinyon.FrontEnds;

namespace Pinyon.AspNetCore.Distributed;

/// <summary>An output cache policy that keeps a response uncached if its tag is evicted while it renders.</summary>
/// <remarks>
/// The policy takes a version when a request starts. The store sends that version with the response, and the key's
/// owner rejects the response if a later eviction applies to it. The policy also checks the evictions that this node
/// knows of, because the middleware would share the response with the requests that wait for the same page.
/// </remarks>
internal sealed class EvictionAwarePolicy(L2Cache l2) : IOutputCachePolicy
{
    private static readonly AsyncLocal<RequestStart?> Rendered = new();

    /// <summary>The start version of the response that the middleware is storing, or null for other callers.</summary>
    public static ulong? StartVersion => Rendered.Value?.Version;

    public ValueTask CacheRequestAsync(OutputCacheContext context, CancellationToken cancellation)
    {
        context.HttpContext.Features.Set(new RequestStart(l2.NextVersion()));
        return default;
    }

    public ValueTask ServeFromCacheAsync(OutputCacheContext context, CancellationToken cancellation) => default;

    // This method must not be async, or the middleware's call to the store would not see the async-local value.
    public ValueTask ServeResponseAsync(OutputCacheContext context, CancellationToken cancellation)
    {
        RequestStart? start = context.HttpContext.Features.Get<RequestStart>();
        Rendered.Value = start;
        if (start is null || start.Version > l2.Watermarks.Highest) return default;

        byte[] tags = TagList.Encode(KeyNormalizer.ToTags(context.Tags));
        if (l2.Watermarks.IsCleared(start.Version, key: [], tags)) context.AllowCacheStorage = false;
        return default;
    }

    private sealed record RequestStart(ulong Version);
}

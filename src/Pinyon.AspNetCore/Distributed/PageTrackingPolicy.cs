using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.OutputCaching;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.AspNetCore.Hybrid.Calls;
using Pinyon.AspNetCore.Hybrid.Freshness;
using Pinyon.AspNetCore.Serialization;
using Pinyon.FrontEnds;
using Pinyon.Values;

namespace Pinyon.AspNetCore.Distributed;

/// <summary>
/// An output cache policy that gives a response the dependencies of the entries and queries that it has read, and keeps
/// the response uncached if one of its tags is removed while it renders.
/// </summary>
/// <remarks>
/// The policy takes a version when a request starts. The store sends that version with the response, and the key's
/// owner rejects the response if a later removal applies to it. The policy also checks the removals that this node
/// knows of, because the middleware would share the response with the requests that wait for the same page.
/// </remarks>
/// <param name="l2">The group of the output cache.</param>
/// <param name="notices">Receives the notices of dependency tracking.</param>
/// <param name="tracksDependencies">Whether the application tracks the dependencies of entries or queries.</param>
internal sealed class PageTrackingPolicy(L2Cache l2, DependencyReporter notices, bool tracksDependencies)
    : IOutputCachePolicy
{
    private static readonly AsyncLocal<Page?> Stored = new();
    private static readonly AsyncLocal<FreshnessRule?> CurrentFreshness = new();

    private FreshnessRule? _freshness;

    /// <summary>The rule for the page that the middleware is reading, or null if no dependencies are tracked.</summary>
    public static FreshnessRule? Freshness => CurrentFreshness.Value;

    /// <summary>The response that the middleware is storing, or null for other callers of the store.</summary>
    public static Page? StoredPage => Stored.Value;

    // This method must not be async, or the endpoint would not run in the scope.
    public ValueTask CacheRequestAsync(OutputCacheContext context, CancellationToken cancellation)
    {
        var page = new Page(l2.NextVersion());
        context.HttpContext.Features.Set(page);
        if (!tracksDependencies) return default;

        // This policy runs for every request, and before the policies that decide whether the response is cached.
        _freshness ??= FreshnessRule.Create(context.HttpContext.RequestServices, l2.EntryTime);
        CurrentFreshness.Value = _freshness;
        page.Reads = new EntryDependencies(cache: null, _freshness);
        var scope = FactoryScope.Enter(cache: this, keys: [], page.Reads);
        scope.IsTracking = () => context is { EnableOutputCaching: true, AllowCacheStorage: true }
            && !OptOut.AppliesTo(context);
        context.HttpContext.Response.RegisterForDispose(scope);
        return default;
    }

    public ValueTask ServeFromCacheAsync(OutputCacheContext context, CancellationToken cancellation) => default;

    // This method must not be async, or the middleware's call to the store would not see the async-local value.
    public ValueTask ServeResponseAsync(OutputCacheContext context, CancellationToken cancellation)
    {
        // An aborted request's response can be incomplete, and the requests that wait for it would receive it too.
        if (context.HttpContext.RequestAborted.IsCancellationRequested) context.AllowCacheStorage = false;

        Page? page = context.HttpContext.Features.Get<Page>();
        Stored.Value = page;
        if (page is null) return default;

        page.Inherited = page.Reads?.Combine() ?? Dependency.None;
        if (page.Inherited.Notice is { } notice) notices.Report(context.HttpContext.Request.Path, notice);
        long now = l2.EntryTime.Now;
        bool isExpired = page.Inherited.ExpiresAt <= now || _freshness?.Allows(page.Inherited.Reads, now) is false;
        if (isExpired || IsRemoved(page, context.Tags)) context.AllowCacheStorage = false;
        return default;
    }

    private bool IsRemoved(Page page, IEnumerable<string> tags) =>
        l2.Watermarks.MayBeSuperseded(page.StartVersion)
        && l2.Watermarks.IsSuperseded(page.StartVersion, key: default, TagList.Encode(page.GetTags(tags)));

    /// <summary>The state of one request to a cached endpoint.</summary>
    /// <param name="startVersion">A version from before the endpoint has read anything.</param>
    internal sealed class Page(ulong startVersion)
    {
        public ulong StartVersion => startVersion;

        /// <summary>Receives the endpoint's reads, or is null if the application tracks none.</summary>
        public EntryDependencies? Reads { get; set; }

        /// <summary>The combination of all <see cref="Reads"/>, once the response is complete.</summary>
        public Dependency Inherited { get; set; } = Dependency.None;

        /// <summary>Returns the tags to store: the inherited ones, and those that the policies have set.</summary>
        public string[] GetTags(IEnumerable<string> own) =>
            TagList.Fit([.. KeyNormalizer.ToTags(own), .. Inherited.Tags]);
    }

    /// <summary>The policy that turns tracking off for an endpoint.</summary>
    internal sealed class OptOut : IOutputCachePolicy
    {
        // Work that a request has started can outlive its HttpContext, so the mark is not a feature.
        private static readonly ConditionalWeakTable<OutputCacheContext, object?> Requests = [];

        public static bool AppliesTo(OutputCacheContext context) => Requests.TryGetValue(context, out _);

        public ValueTask CacheRequestAsync(OutputCacheContext context, CancellationToken cancellation)
        {
            Requests.TryAdd(context, null);
            return default;
        }

        public ValueTask ServeFromCacheAsync(OutputCacheContext context, CancellationToken cancellation) => default;

        public ValueTask ServeResponseAsync(OutputCacheContext context, CancellationToken cancellation) => default;
    }
}

/// <summary>Lets an integration turn on dependency tracking for pages without any <c>HybridCache</c>.</summary>
internal sealed class PageTrackingOptions
{
    public bool TracksQueries { get; set; }
}

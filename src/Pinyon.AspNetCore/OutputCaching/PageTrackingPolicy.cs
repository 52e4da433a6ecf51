using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.OutputCaching;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.AspNetCore.Hybrid.Calls;
using Pinyon.AspNetCore.Hybrid.Freshness;
using Pinyon.FrontEnds;

namespace Pinyon.AspNetCore.OutputCaching;

/// <summary>
/// An output cache policy that gives a response the dependencies of the entries and queries that it has read, and keeps
/// the response uncached if one of its tags is removed while it renders.
/// </summary>
/// <remarks>
/// The policy takes a version when a request starts. The store sends that version with the response, and the key's
/// owner rejects the response if a later removal applies to it. Where it can, the policy also moves the combining of
/// concurrent requests from the middleware to the <see cref="PageFlightTable"/>.
/// </remarks>
/// <param name="l2">The group of the output cache.</param>
/// <param name="services">The application's services.</param>
/// <param name="tracksDependencies">Whether the application tracks the dependencies of entries or queries.</param>
internal sealed class PageTrackingPolicy(L2Cache l2, IServiceProvider services, bool tracksDependencies)
    : IOutputCachePolicy
{
    private static readonly AsyncLocal<PageRequest?> Current = new();
    private static readonly AsyncLocal<PageRequest?> Storing = new();

    private readonly DependencyReporter _notices = services.GetRequiredService<DependencyReporter>();
    private FreshnessRule? _freshness;

    /// <summary>The request that the calling code belongs to, or null outside the middleware.</summary>
    public static PageRequest? CurrentRequest => Current.Value;

    /// <summary>The request whose response the middleware is storing, or null for other callers of the store.</summary>
    public static PageRequest? StoringRequest => Storing.Value;

    // Resolved late, because another store may depend on the options that contain this policy.
    private IOutputCacheStore Store => field ??= services.GetRequiredService<IOutputCacheStore>();

    // This method must not be async, or the endpoint would not run in the scope.
    public ValueTask CacheRequestAsync(OutputCacheContext context, CancellationToken cancellation)
    {
        // An error handler can run the middleware again for the same request, which must not wait for itself.
        IFeatureCollection features = context.HttpContext.Features;
        features.Get<PageRequest>()?.Flight?.Dispose();

        var page = new PageRequest(context, l2, _notices);
        features.Set(page);
        Current.Value = page;
        if (Store is PinyonOutputCacheStore store && ReportsItsEnd(context.HttpContext))
        {
            page.MarkKey(store.Flights.NextNumber());
        }

        if (!tracksDependencies) return default;

        // This policy runs for every request, and before the policies that decide whether the response is cached.
        page.Freshness = _freshness ??= FreshnessRule.Create(services, l2.EntryTime);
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

        PageRequest? page = context.HttpContext.Features.Get<PageRequest>();
        Storing.Value = page;
        if (page is null) return default;

        page.Inherited = page.Reads?.Combine() ?? Dependency.None;
        if (page.Inherited.Notice is { } notice) _notices.Report(context.HttpContext.Request.Path, notice);
        long now = l2.EntryTime.Now;
        bool isExpired = page.Inherited.ExpiresAt <= now || _freshness?.Allows(page.Inherited.Reads, now) is false;

        // The middleware would share an unmarked response with the requests that arrived after its removal.
        bool isUnshareable = !page.IsMarked && page.IsRemoved(context.Tags);
        if (isExpired || isUnshareable) context.AllowCacheStorage = false;
        return default;
    }

    // A context without a web server, as in a unit test, runs no callback that could release the waiting requests.
    private static bool ReportsItsEnd(HttpContext context) =>
        context.Features.Get<IHttpResponseFeature>()?.GetType() != typeof(HttpResponseFeature);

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

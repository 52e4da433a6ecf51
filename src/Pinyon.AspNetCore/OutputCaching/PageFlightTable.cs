using System.Collections.Concurrent;

namespace Pinyon.AspNetCore.OutputCaching;

/// <summary>Lets one request of this instance render a missing page, while the others wait (single flight).</summary>
/// <remarks>
/// The output cache middleware would hand a request the result of a lookup or a rendering that began before the request
/// arrived, and so possibly before an eviction. <see cref="PageRequest.MarkKey"/> turns that off. Here, a request only
/// receives a rendering that began after its arrival. After any other, it looks the page up again, and if the page is
/// still missing, all waiting requests share the next rendering.
/// </remarks>
internal sealed class PageFlightTable
{
    private readonly ConcurrentDictionary<string, Flight> _flights = new(StringComparer.Ordinal);
    private long _lastNumber;

    /// <summary>Returns the <see cref="PageRequest.Number"/> of a request that has just arrived.</summary>
    public long NextNumber() => Interlocked.Increment(ref _lastNumber);

    /// <summary>Waits for the request that renders a page, or makes <paramref name="request"/> that one.</summary>
    public async ValueTask<PageFlightResult> JoinOrStartAsync(string key, PageRequest request)
    {
        if (request.Context is not { AllowLocking: true, AllowCacheStorage: true }) return PageFlightResult.Render;

        var own = new Flight(this, key, Volatile.Read(ref _lastNumber), request.Context.HttpContext.RequestAborted);
        Flight running = _flights.GetOrAdd(key, own);
        if (running != own) return await running.WaitAsync(request.Number);

        request.Flight = own;
        request.Context.HttpContext.Response.RegisterForDispose(own);
        return PageFlightResult.Render;
    }

    /// <summary>One rendering of a page.</summary>
    /// <param name="table">The table that lists the rendering until it ends.</param>
    /// <param name="key">The page's key.</param>
    /// <param name="lastNumber">The number of the last request that arrived before the rendering began.</param>
    /// <param name="aborted">Cancelled when the rendering request is aborted.</param>
    internal sealed class Flight(PageFlightTable table, string key, long lastNumber, CancellationToken aborted)
        : IDisposable
    {
        private readonly TaskCompletionSource<PageFlightResult> _result =
            new(TaskCreationOptions.RunContinuationsAsynchronously);

        private volatile bool _hasWaiters;

        public bool HasWaiters => _hasWaiters;

        public async Task<PageFlightResult> WaitAsync(long number)
        {
            _hasWaiters = true;
            PageFlightResult result = await _result.Task;
            return number <= lastNumber ? result : result with { Page = null };
        }

        /// <summary>Ends the rendering of a cacheable page, whether or not the cluster has stored it.</summary>
        /// <param name="page">The page, or null if no request waited for it.</param>
        public void Complete(byte[]? page) => End(new PageFlightResult(page, MustRender: false));

        /// <summary>
        /// Ends the rendering without a page. After an aborted request, one waiting request takes over. After an
        /// uncacheable response or an exception, each renders its own response.
        /// </summary>
        public void Dispose() => End(new PageFlightResult(Page: null, MustRender: !aborted.IsCancellationRequested));

        private void End(PageFlightResult result)
        {
            if (table._flights.TryRemove(new(key, this))) _result.SetResult(result);
        }
    }
}

/// <summary>Tells a request how to go on after a miss. With neither value, it looks the page up again.</summary>
/// <param name="Page">The page that another request has rendered, if this request may use it.</param>
/// <param name="MustRender">Whether the request renders the page itself.</param>
internal readonly record struct PageFlightResult(byte[]? Page, bool MustRender)
{
    public static PageFlightResult Render => new(Page: null, MustRender: true);
}

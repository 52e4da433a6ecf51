using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Pinyon.AspNetCore.Hybrid.Calls;
using Pinyon.FrontEnds;

namespace Pinyon.EntityFrameworkCore.Tags;

/// <summary>Removes the tags of committed changes from every <c>HybridCache</c> that tracks dependencies.</summary>
/// <remarks>The methods never throw and cannot be cancelled, because the data has already changed.</remarks>
internal sealed partial class ChangeInvalidator(IServiceProvider services, ILoggerFactory loggers)
{
    private readonly NonThrowingLogger _logger = new(loggers.CreateLogger("Pinyon.EntityFrameworkCore"));
    private bool _isFailing;

    /// <summary>The names of the cache groups from which tags are removed, in order.</summary>
    public IEnumerable<string> GroupNames => Caches.Select(cache => cache.GroupName).Order(StringComparer.Ordinal);

    // Resolved on first use, so that a tool that only inspects a database context does not create a node.
    private ClusterHybridCache[] Caches => field ??= [.. services.GetServices<PinyonHybridCache>()
        .Concat(services.GetKeyedServices<PinyonHybridCache>(KeyedService.AnyKey))
        .OfType<ClusterHybridCache>()
        .Where(cache => cache.TracksDependencies)];

    /// <summary>Removes the tags of the changes, if there are any, and blocks until that has ended.</summary>
    public void Invalidate(ChangeSet? changes)
    {
        if (changes is { IsEmpty: false }) BlockingCall.Run(_ => InvalidateAsync(changes), BlockingCall.NoTimeout);
    }

    /// <summary>Removes the tags of the changes, if there are any.</summary>
    /// <returns>False if a removal has failed, in which case the cache replays it.</returns>
    public async Task<bool> InvalidateAsync(ChangeSet? changes)
    {
        if (changes is not { IsEmpty: false }) return true;

        CallerContext.LeaveInAsyncMethod();
        try
        {
            List<string> tags = changes.GetTags();
            await Task.WhenAll(Caches.Select(cache => cache.RemoveByTagAsync(tags, CancellationToken.None).AsTask()));
            _isFailing = false;
            return true;
        }
        catch (Exception exception)
        {
            if (!Interlocked.Exchange(ref _isFailing, true)) LogFailure(_logger, exception);
            return false;
        }
    }

    /// <inheritdoc cref="ClusterHybridCache.AllowRemovalOverlap"/>
    public void AllowOverlap() => Array.ForEach(Caches, cache => cache.AllowRemovalOverlap());

    [LoggerMessage(800, LogLevel.Warning,
        "A database change was committed, but the cache could not remove its entries. Other instances can serve them "
        + "until this instance has replayed the removal. Check that the cluster's members are reachable.")]
    private static partial void LogFailure(ILogger logger, Exception exception);
}

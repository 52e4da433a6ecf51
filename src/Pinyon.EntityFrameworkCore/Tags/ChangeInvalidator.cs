using System.Runtime.CompilerServices;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.AspNetCore.Hybrid.Calls;

namespace Pinyon.EntityFrameworkCore.Tags;

/// <summary>
/// Removes the tags of committed changes from every <c>HybridCache</c> that tracks dependencies, and from the output
/// cache.
/// </summary>
/// <remarks>The methods never throw and cannot be cancelled, because the data has already changed.</remarks>
internal sealed partial class ChangeInvalidator(
    IServiceProvider services, DependencyReporter notices, ILoggerFactory loggers)
{
    private readonly NonThrowingLogger _logger = new(loggers.CreateLogger("Pinyon.EntityFrameworkCore"));
    private StrongBox<CancellationToken>? _joinTimeout;
    private bool _isFailing;

    /// <summary>The names of the cache groups from which tags are removed, in order.</summary>
    public IEnumerable<string> GroupNames =>
        Groups.Select(group => group.Api.Options.Name).Order(StringComparer.Ordinal);

    // Resolved on first use, so that a tool that only inspects a database context does not create a node.
    private ClusterHybridCache[] Caches => field ??= ClusterHybridCache.FindTracking(services);

    private DependentPages? Pages => field ??= services.GetService<DependentPages>();

    private CacheGroup[] Groups =>
        field ??= [.. Caches.Select(cache => cache.Group).Append(Pages?.Group).OfType<CacheGroup>()];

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
        var stopWaiting = CancellationToken.None;
        try
        {
            string[] tags = changes.GetTags();
            stopWaiting = GetJoinTimeout();
            var entries = Task.WhenAll(Caches.Select(cache => cache.RemoveEntriesAsync(tags, stopWaiting)));
            await (Pages?.RemoveAfterAsync(entries, tags, stopWaiting) ?? entries);
            _isFailing = false;
            return true;
        }
        catch (Exception exception)
        {
            if (Interlocked.Exchange(ref _isFailing, true)) return false;
            if (stopWaiting.CanBeCanceled) LogCommitBeforeJoin(_logger);
            else LogFailure(_logger, exception);
            return false;
        }
        finally
        {
            foreach (DependencyNotice notice in changes.Notices) notices.Count(notice);
        }
    }

    /// <summary>Lets the next removal start without waiting for one that is running on this node.</summary>
    public void AllowOverlap() => Array.ForEach(Groups, group => group.Api.Removals.AllowOverlap());

    // All commits before the join share one request timeout, so that an application that seeds its database can start.
    private CancellationToken GetJoinTimeout()
    {
        if (Array.Find(Groups, group => group.Api.L2.IsJoining) is not { Api: var joining }) return default;

        return LazyInitializer.EnsureInitialized(ref _joinTimeout, () => new(
            new CancellationTokenSource(joining.CreateDeadline().Remaining, joining.L2.TimeProvider).Token)).Value;
    }

    [LoggerMessage(800, LogLevel.Warning,
        "A database change was committed, but the cache could not remove its entries. Other instances can serve them "
        + "until this instance has replayed the removal. Check that the cluster's members are reachable.")]
    private static partial void LogFailure(ILogger logger, Exception exception);

    [LoggerMessage(801, LogLevel.Warning,
        "A database change was committed before this instance has joined its cluster. Other instances can serve the "
        + "affected entries until it joins. It removes them before it reports that it is ready.")]
    private static partial void LogCommitBeforeJoin(ILogger logger);
}

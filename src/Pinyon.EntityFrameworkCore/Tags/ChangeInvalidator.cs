using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Pinyon.AspNetCore.Hybrid;

namespace Pinyon.EntityFrameworkCore.Tags;

/// <summary>Removes the tags of committed changes from the <see cref="DependentCaches"/>.</summary>
/// <remarks>The methods never throw and cannot be cancelled, because the data has already changed.</remarks>
internal sealed partial class ChangeInvalidator(
    IServiceProvider services, DependencyReporter notices, ILoggerFactory loggers)
{
    private readonly NonThrowingLogger _logger = new(loggers.CreateLogger("Pinyon.EntityFrameworkCore"));
    private bool _isFailing;

    /// <summary>The names of this application's own groups from which tags are removed, in order.</summary>
    public IEnumerable<string> GroupNames =>
        Caches.OwnGroups.Select(group => group.Api.Options.Name).Order(StringComparer.Ordinal);

    // Resolved on first use, so that a tool that only inspects a database context does not create a node.
    private DependentCaches Caches => field ??= services.GetRequiredService<DependentCaches>();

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
            Action? report = changes.Counted?.Explain(changes);
            if (await Caches.RemoveAsync(changes)) report?.Invoke();
            _isFailing = false;
            return true;
        }
        catch (Exception exception)
        {
            if (!Interlocked.Exchange(ref _isFailing, true)) LogFailure(_logger, exception);
            return false;
        }
        finally
        {
            foreach (DependencyNotice notice in changes.Notices) notices.Count(notice);
        }
    }

    /// <summary>Lets the next removal start without waiting for one that is running on this node.</summary>
    public void AllowOverlap() => Caches.AllowOverlap();

    [LoggerMessage(800, LogLevel.Warning,
        "A database change was committed, but the cache could not remove its entries. Other instances can serve them "
        + "until this instance has replayed the removal, or for MaxStaleness. Check that the cluster's members are "
        + "reachable.")]
    private static partial void LogFailure(ILogger logger, Exception exception);
}

using Pinyon.Invalidation;

namespace Pinyon.AspNetCore.Hybrid.Calls;

/// <summary>
/// The one way in which caches and commits remove tags. It uses a single round trip for all groups if the cluster is
/// healthy. Otherwise it removes the tags from each group after the groups from whose values that one is built.
/// </summary>
/// <param name="entries">The groups of entries.</param>
/// <param name="pages">The groups of pages, which may have been built from all other values.</param>
internal sealed class TagRemover(CacheGroup[] entries, CacheGroup[] pages)
{
    /// <summary>The groups with loaders, whose values may be built from entries, and entries from them.</summary>
    public CacheGroup[] Loaded { get; init; } = [];

    /// <summary>Removes normalized tags.</summary>
    /// <exception cref="CacheException">A removal has failed, and will be replayed.</exception>
    /// <exception cref="OperationCanceledException">The removal is left to its replay.</exception>
    public async Task RemoveAsync(string[] tags, CancellationToken cancellationToken)
    {
        RemovalReplayer[] all = [.. entries.Union(Loaded).Union(pages).Select(static group => group.Api.Removals)];
        if (all is not [var first, .. var others]) return;
        if (await first.TryRemoveAtOnceAsync(tags, others, cancellationToken)) return;

        Task values = RemoveValuesAsync(tags, cancellationToken);
        IEnumerable<Task> built = pages.Select(group => new DependentPages(group).RemoveAfterAsync(values, tags));
        await Task.WhenAll([values, .. built]);
    }

    private static Task RemoveFromAsync(CacheGroup[] groups, string[] tags, CancellationToken cancellationToken) =>
        Task.WhenAll(groups.Select(group => BatchRemover.RemoveAsync(group, tags, (tag, overdue) => new(
            group.Api.Removals.RemoveByTagAsync(tag, overdue.IsCancellationRequested ? overdue : cancellationToken)))));

    private async Task RemoveValuesAsync(string[] tags, CancellationToken cancellationToken)
    {
        try
        {
            await RemoveFromAsync(Loaded, tags, cancellationToken);
        }
        finally
        {
            await RemoveFromAsync(entries, tags, cancellationToken);
        }

        await RemoveFromAsync(Loaded, tags, cancellationToken);
    }
}

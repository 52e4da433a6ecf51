using Pinyon.Invalidation;

namespace Pinyon.AspNetCore.Hybrid.Calls;

/// <summary>
/// The one way in which caches and commits remove tags. If the cluster is healthy, it removes each portion of the tags
/// from all groups in one round trip. Otherwise it removes the remaining tags from each group after the groups from
/// whose values that one is built.
/// </summary>
/// <remarks>
/// A value that is built between two portions can read an old value, but then inherits the tag by which a later portion
/// removes both. A tag that can replace inherited tags must therefore follow those tags in the list.
/// </remarks>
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

        int removed = 0;
        foreach (string[] portion in tags.Chunk(TagRemovalBatcher.MaxBatchTags))
        {
            if (!await first.TryRemoveAtOnceAsync(portion, others, cancellationToken)) break;
            removed += portion.Length;
        }

        if (tags[removed..] is not [_, ..] rest) return;
        Task values = RemoveValuesAsync(rest, cancellationToken);
        IEnumerable<Task> built = pages.Select(group => new DependentPages(group).RemoveAfterAsync(values, rest));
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

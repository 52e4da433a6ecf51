using Pinyon.AspNetCore.Serialization;

namespace Pinyon.AspNetCore.Hybrid.Calls;

/// <summary>Removes the pages of the output cache that have inherited a tag from an entry or a query.</summary>
/// <remarks>
/// A tag is removed from the pages only after it is gone from every <c>HybridCache</c>. Otherwise a page that starts
/// between the two removals could be rendered from an old entry, and would be too recent to be removed. A healthy
/// cluster does not need this class, because it removes entries and pages with one watermark.
/// </remarks>
/// <param name="group">The group of the output cache.</param>
internal sealed class DependentPages(CacheGroup group)
{
    public CacheGroup Group => group;

    /// <summary>Returns the tag of all pages that have read an entry of one <c>HybridCache</c>.</summary>
    public static string GetCacheTag(CacheGroup cache) => GetCacheTag(cache.Api.Options);

    /// <summary>Returns the tag of the pages, and for a group with a loader also the entries, that read it.</summary>
    public static string GetCacheTag(GroupOptions cache) => KeyNormalizer.ToTag($"pinyon:{cache.Name}");

    /// <summary>Waits for the removal of entries, and then removes the tags from the pages.</summary>
    /// <param name="entries">The removal of the entries. If it fails, the pages' removal is left to its replay.</param>
    /// <param name="tags">The tags.</param>
    public async Task RemoveAfterAsync(Task entries, string[] tags)
    {
        try
        {
            await entries;
        }
        catch (Exception)
        {
            foreach (string tag in tags) RemoveLater(tag);
            throw;
        }

        await BatchRemover.RemoveAsync(group, tags, RemoveAsync);
    }

    /// <summary>Removes a tag in the background. Until then, this instance serves no page.</summary>
    public void RemoveLater(string tag) => group.Api.Removals.RemoveTagLater(KeyNormalizer.ToTag(tag));

    private ValueTask RemoveAsync(string tag, CancellationToken cancellationToken) =>
        new(group.Api.Removals.RemoveByTagAsync(KeyNormalizer.ToTag(tag), cancellationToken));
}

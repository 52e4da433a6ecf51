using System.Runtime.CompilerServices;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.AspNetCore.Hosting;
using Pinyon.AspNetCore.Hybrid.Calls;
using Pinyon.Configuration;

namespace Pinyon.EntityFrameworkCore.Tags;

/// <summary>
/// Removes the tags of database changes from every cache that tracks them: this application's own, and those that
/// other applications have in the same cluster. This class is thread-safe.
/// </summary>
/// <remarks>
/// Each member tells this node of its new groups before it confirms a removal. A group that is still unknown after the
/// removal therefore began its first load after the commit. If the removal fails, its replay has that effect instead.
/// </remarks>
internal sealed class DependentCaches(IServiceProvider services)
{
    private readonly ClusterHybridCache[] _ownCaches = ClusterHybridCache.FindTracking(services);
    private readonly DependentPages? _ownPages = services.GetService<DependentPages>();
    private readonly PinyonNode[] _nodes =
        [.. services.GetServices<InvalidatedCluster>().Distinct().Select(each => services.GetPinyonNode(each.NodeKey))];

    private readonly CacheGroup[] _ownLoaded = [.. services.GetServices<NodeServiceKey>()
        .Select(key => services.GetPinyonNode(key.Value))
        .SelectMany(node => node.Api.Groups.DeclaredNames.Select(node.GetGroup))
        .Where(group => group.Api is { HasLoader: true, Options.Tracking: not DependencyTracking.None })];

    private readonly ConditionalWeakTable<CacheGroup, object?> _observed = [];
    private readonly OrderedLock _lock = new();

    /// <summary>
    /// For the tag of each database whose removals have failed, the groups that were known each time.
    /// </summary>
    private readonly Dictionary<string, CacheGroup[]> _knownAtFailure = [];

    /// <summary>The groups of this application's own <c>HybridCache</c> instances and output cache.</summary>
    public IEnumerable<CacheGroup> OwnGroups =>
        _ownCaches.Select(cache => cache.Group).Append(_ownPages?.Group).OfType<CacheGroup>();

    /// <summary>Invalidates all entries, and all pages, which may have been built from entries.</summary>
    /// <returns>False if the removal is deferred, because the application is starting.</returns>
    /// <exception cref="CacheException">The removal has failed, and will be replayed.</exception>
    public async Task<bool> RemoveAsync(ChangeSet changes)
    {
        string[] tags = changes.GetTags();
        Dictionary<CacheGroup, DependencyTracking> groups = FindGroups();
        bool mayDefer = groups.Keys.Any(group => group.Api.Removals.MayDefer);
        bool isDelivered = false;
        try
        {
            bool isDeferred = false;
            for (Dictionary<CacheGroup, DependencyTracking>? reached = null; !AreAllIn(groups, reached);)
            {
                reached = groups;
                await CreateRemover(groups).RemoveAsync(tags, CancellationToken.None);
                foreach (ClusterHybridCache cache in _ownCaches) cache.ReportRemoved(tags);

                // A starting application defers its removals without an error.
                isDeferred |= mayDefer && groups.Keys.Any(group => group.Api.Removals.HasPending);
                groups = FindGroups();
            }

            isDelivered = !isDeferred;
            return isDelivered;
        }
        finally
        {
            if (!isDelivered) RecordFailure(changes.DatabaseTag, tags[0], [.. groups.Keys]);
        }
    }

    /// <summary>Lets the next removal start without waiting for one that is running on this node.</summary>
    public void AllowOverlap()
    {
        foreach (CacheGroup group in FindGroups().Keys) group.Api.Removals.AllowOverlap();
    }

    private static bool AreAllIn(
        Dictionary<CacheGroup, DependencyTracking> groups, Dictionary<CacheGroup, DependencyTracking>? reached)
    {
        foreach ((CacheGroup group, DependencyTracking kind) in groups)
        {
            if (reached is null || !reached.TryGetValue(group, out DependencyTracking old) || old != kind) return false;
        }

        return true;
    }

    private static IEnumerable<CacheGroup> Select(
        Dictionary<CacheGroup, DependencyTracking> groups, DependencyTracking kind) =>
        groups.Where(group => group.Value.HasFlag(kind)).Select(group => group.Key);

    private TagRemover CreateRemover(Dictionary<CacheGroup, DependencyTracking> groups)
    {
        CacheGroup[] entries = [.. Select(groups, DependencyTracking.Entries).Except(_ownLoaded)];
        return new TagRemover(entries, [.. Select(groups, DependencyTracking.Pages)]) { Loaded = _ownLoaded };
    }

    private Dictionary<CacheGroup, DependencyTracking> FindGroups()
    {
        Dictionary<CacheGroup, DependencyTracking> groups = [];
        foreach (ClusterHybridCache own in _ownCaches) groups[own.Group] = own.Group.Api.Options.Tracking;
        foreach (CacheGroup own in _ownLoaded) groups[own] = own.Api.Options.Tracking;
        if (_ownPages?.Group is { } pages) groups[pages] = pages.Api.Options.Tracking;
        foreach (PinyonNode node in _nodes)
        {
            foreach ((CacheGroup group, var kind) in node.Api.Groups.OpenTracking()) groups[group] = kind;
        }

        foreach ((CacheGroup group, _) in groups)
        {
            // Unlike an addition, a lookup takes no lock.
            if (!_observed.TryGetValue(group, out _) && _observed.TryAdd(group, null)) ObserveReplays(group);
        }

        return groups;
    }

    private void ObserveReplays(CacheGroup group) => group.Api.Removals.TagsReplayed += (_, _) => OnReplayed(group);

    private void RecordFailure(string databaseTag, string failedTag, CacheGroup[] known)
    {
        using (_lock.Enter())
        {
            _knownAtFailure[databaseTag] = [.. known.Intersect(_knownAtFailure.GetValueOrDefault(databaseTag, known))];
        }

        // Ensure a further replay, because the pending ones may have ended before this failure was recorded.
        known.FirstOrDefault()?.Api.Removals.RemoveTagLater(failedTag);
    }

    // Runs while the replayed removal still counts as pending, so a stopping node also waits for the new ones.
    private void OnReplayed(CacheGroup replayed)
    {
        KeyValuePair<string, CacheGroup[]>[] failures;
        using (_lock.Enter())
        {
            failures = [.. _knownAtFailure];
            _knownAtFailure.Clear();
        }

        Dictionary<CacheGroup, DependencyTracking> groups = FindGroups();
        foreach ((string databaseTag, CacheGroup[] known) in failures)
        {
            foreach (CacheGroup group in groups.Keys.Except(known)) group.Api.Removals.RemoveTagLater(databaseTag);
        }

        // Until this replay, other instances could build entries from the loaded values that it concerns. Groups with
        // loaders are left out, because their replays would cause each other without end.
        if (_ownLoaded.Contains(replayed))
        {
            foreach (CacheGroup entries in Select(groups, DependencyTracking.Entries).Except(_ownLoaded))
            {
                entries.Api.Removals.RemoveTagLater(DependentPages.GetCacheTag(replayed));
            }
        }

        // Until this replay, other instances could render pages from the entries that it concerns.
        if (!groups.GetValueOrDefault(replayed).HasFlag(DependencyTracking.Entries)) return;
        foreach (CacheGroup pages in Select(groups, DependencyTracking.Pages).Where(pages => pages != replayed))
        {
            new DependentPages(pages).RemoveLater(DependentPages.GetCacheTag(replayed));
        }
    }
}

/// <summary>Registers the node through which an application's commits reach other applications' caches.</summary>
/// <param name="NodeKey">The node's service key, or null for the default node.</param>
internal sealed record InvalidatedCluster(string? NodeKey);

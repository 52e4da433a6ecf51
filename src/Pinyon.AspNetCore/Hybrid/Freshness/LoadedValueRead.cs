using Pinyon.AspNetCore.Hybrid.Calls;
using Pinyon.AspNetCore.Hybrid.Tiers;
using Pinyon.Configuration;
using Pinyon.Values;

namespace Pinyon.AspNetCore.Hybrid.Freshness;

/// <summary>
/// A read of a <see cref="TrackedLoader"/>'s group by a factory, a page or another loader, whose result inherits the
/// entry's tags and expiration. The result is not cached unless the read is completed with a value, because a reader
/// learns neither the tags nor the age of a "not found".
/// </summary>
internal sealed class LoadedValueRead(EntryDependencies reader, GroupOptions group)
{
    private readonly long _startedAt = reader.Now;
    private readonly EntryDependencies.PendingRead _pending =
        reader.BeginRead(Dependency.Uncacheable with { Notice = CreateNotice(group) });

    /// <summary>Returns whether commits remove tags from a group that has not opted out.</summary>
    /// <remarks>A group that has opted out keeps its tracking while it has entries.</remarks>
    public static bool IsTracked(GroupOptions group) =>
        group is { Tracking: not DependencyTracking.None, IgnoreDependencies: false };

    /// <summary>Returns the read that begins now, or null if nothing can inherit from it.</summary>
    public static LoadedValueRead? Begin(GroupOptions group) =>
        FactoryScope.Dependencies is { } reader && IsTracked(group) ? new(reader, group) : null;

    /// <summary>Completes a read of bytes.</summary>
    public void Complete(CacheEntry? found)
    {
        if (found is { } entry) Complete(entry, tags: null, value: null);
    }

    /// <summary>Completes the read with an owner's reply.</summary>
    /// <inheritdoc cref="Complete(long, byte[], object)" path="/param[@name='tags' or @name='value']"/>
    public void Complete(in CacheEntry found, byte[]? tags, object? value)
    {
        // A discarded value, such as one that a commit has overtaken, has its usual lifetime, and needs no notice. A
        // value that its loader has marked as uncacheable has one millisecond.
        if (found is { CacheStatus.Kind: CacheStatusKind.Uncacheable, TimeToLive: null or { TotalMilliseconds: > 1 } })
        {
            _pending.Complete(Dependency.Uncacheable);
        }

        if (found.Status is CacheEntryStatus.Stale or CacheEntryStatus.Uncacheable) return;
        Complete(EntryLifetime.ToMilliseconds(found.TimeToLive, EntryLifetime.MaxMilliseconds), tags, value);
    }

    /// <summary>Completes the read with an entry that is fresh.</summary>
    /// <param name="timeToLive">The entry's remaining life in milliseconds.</param>
    /// <param name="tags">The entry's <see cref="TagList"/>. If it is null, the result depends on all tags.</param>
    /// <param name="value">The entry's object, or null for bytes.</param>
    public void Complete(long timeToLive, byte[]? tags, object? value)
    {
        string[] names = tags is null ? [TagList.Any] : TagList.DecodeNames(tags);

        // The replay of a failed removal from the group removes this tag from entries and pages.
        if (reader.Cache is not TrackedLoader) names = [.. names, DependentPages.GetCacheTag(group)];

        // An entry that expires within the bound is a seen source, like a query.
        long expiresAt = _startedAt + timeToLive;
        var reads = new TableReads(_startedAt, Stamps: []);
        bool isBounded = expiresAt <= reader.Freshness.GetServedUntil(reads, _startedAt);
        _pending.Complete(new Dependency(names, expiresAt) { Reads = isBounded ? reads : null });
        if (value is not null) reader.AddNestedValue(value);
    }

    private static DependencyNotice CreateNotice(GroupOptions group) => new(
        NoticeEffect.NotStored,
        "loader_group",
        $"It read the group '{group.ShortName}', and found no fresh, cached value, or read bytes other than with "
        + "GetAsync or GetIfPresentAsync, so the rows that it depends on are unknown. If the group's loader does not "
        + "query the database, set the group's IgnoreDependencies.");
}

using System.Text;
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
internal sealed class LoadedValueRead(EntryDependencies reader)
{
    private readonly long _startedAt = reader.Now;
    private readonly EntryDependencies.PendingRead _pending = reader.BeginRead(Dependency.Uncacheable);

    /// <summary>Returns whether commits remove tags from a group.</summary>
    public static bool IsTracked(GroupOptions group) => group.Tracking is not DependencyTracking.None;

    /// <summary>Returns the read that begins now, or null if nothing can inherit from it.</summary>
    public static LoadedValueRead? Begin(GroupOptions group) =>
        FactoryScope.Dependencies is { } reader && IsTracked(group) ? new(reader) : null;

    /// <summary>Completes a read of bytes.</summary>
    public void Complete(CacheEntry? found)
    {
        if (found is { } entry) Complete(entry, tags: null, value: null);
    }

    /// <summary>Completes the read with an owner's reply.</summary>
    /// <inheritdoc cref="Complete(long, byte[], object)" path="/param[@name='tags' or @name='value']"/>
    public void Complete(in CacheEntry found, byte[]? tags, object? value)
    {
        if (found.Status is CacheEntryStatus.Stale or CacheEntryStatus.Uncacheable) return;
        Complete(EntryLifetime.ToMilliseconds(found.TimeToLive, EntryLifetime.MaxMilliseconds), tags, value);
    }

    /// <summary>Completes the read with an entry that is fresh.</summary>
    /// <param name="timeToLive">The entry's remaining life in milliseconds.</param>
    /// <param name="tags">The entry's <see cref="TagList"/>. If it is null, the result depends on all tags.</param>
    /// <param name="value">The entry's object, or null for bytes.</param>
    public void Complete(long timeToLive, byte[]? tags, object? value)
    {
        string[] names = tags switch
        {
            null => [TagList.Any],
            [] => [],
            _ => [.. TagList.Decode(tags).Select(static tag => Encoding.UTF8.GetString(tag.Span))],
        };

        // An entry that expires within the bound is a seen source, like a query.
        long expiresAt = _startedAt + timeToLive;
        var reads = new TableReads(_startedAt, Stamps: []);
        bool isBounded = expiresAt <= reader.Freshness.GetServedUntil(reads, _startedAt);
        _pending.Complete(new Dependency(names, expiresAt) { Reads = isBounded ? reads : null });
        if (value is not null) reader.AddNestedValue(value);
    }
}

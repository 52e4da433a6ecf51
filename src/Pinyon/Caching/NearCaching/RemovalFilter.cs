using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Values;

namespace Pinyon.NearCaching;

/// <summary>
/// Decides whether a removal by tag or prefix affects a copy in this node's near cache or L1. Reads are lock-free.
/// </summary>
internal sealed class RemovalFilter(InvalidationWatermarks watermarks, MonotonicTime time)
{
    // Every member receives every removal and knows the tags of its copies, so owners send no invalidations, which
    // would cost a message between every two members. But a copy must become unusable before its owner applies the
    // removal, or a reader could see the entry disappear and return. The removal is therefore announced first (see
    // RemovalAnnouncer):
    //
    //   this node   announcement ── no matching copy is served ── final watermark ── older copies are invalid
    //   owner                        removes the entries
    //
    // If the final watermark never arrives, the announcement expires. The owners may have removed the entries by then,
    // so L1 caches first drop the objects that it matches. An object that has missed this check counts as invalid.

    /// <summary>The maximum number of removals that are announced but not complete.</summary>
    public const int MaxAnnounced = 1024;

    private const int MaxEndedEarly = 256;

    /// <summary>
    /// The time after which an announced removal is dropped although it has not completed, in milliseconds. Owners have
    /// stopped relying on the announcement by then, and all earlier near-cache entries have expired, with a margin.
    /// </summary>
    private static readonly long AnnouncementTimeout =
        (2 * (long)RemovalAnnouncement.Lifetime.TotalMilliseconds) + ExpirationPolicy.MaxNearCacheLifetime;

    private readonly OrderedLock _lock = new();

    /// <summary>The latest removals that ended without an announcement, which may still be on its way.</summary>
    private readonly Queue<(ulong Id, ulong Watermark)> _endedEarly = new();

    private volatile Removal[] _announced = [];
    private long _announcementCount;

    public InvalidationWatermarks Watermarks => watermarks;

    /// <summary>A number that increases whenever <see cref="Affects"/> may have become true for some copy.</summary>
    public long ChangeCount => Volatile.Read(ref _announcementCount) + watermarks.RaiseCount;

    /// <summary>
    /// The <see cref="InvalidationWatermarks.RaiseCount"/> when an announcement last expired. That announcement may
    /// apply to a copy that was last checked at a lower count. Read this property after <see cref="Affects"/>.
    /// </summary>
    public long RaiseCountAtExpiration
    {
        get => Volatile.Read(ref field);
        private set => Volatile.Write(ref field, value);
    }

    /// <summary>Returns whether a removal that is announced or complete applies to a copy of an entry.</summary>
    /// <param name="version">The entry's version.</param>
    /// <param name="key">The entry's key.</param>
    /// <param name="tags">The entry's tags in <see cref="TagList"/> format, or an empty span.</param>
    public bool Affects(ulong version, ReadOnlySpan<byte> key, ReadOnlySpan<byte> tags)
    {
        // Read the announcements first, because a removal raises its watermark before its announcement ends.
        Removal[] announced = _announced;
        if (announced.Length > 0 && MatchesAny(announced, key, tags)) return true;
        return version <= watermarks.Highest && watermarks.IsCleared(version, key, tags);
    }

    /// <summary>Returns whether a removal of the tag with the given hash is announced, but not complete.</summary>
    public bool IsAnnounced(ulong tagHash) => Array.Exists(_announced, removal => removal.TagHash == tagHash);

    /// <summary>Returns whether a removal of all keys with the given prefix is announced, but not complete.</summary>
    public bool IsAnnounced(ReadOnlySpan<byte> prefix) => MatchesAny(_announced, prefix, tags: default);

    /// <summary>Records the item of a <see cref="PeerOperation.AnnounceRemoval"/> request.</summary>
    /// <param name="item">The item.</param>
    /// <param name="sentAt">The reading of the hybrid logical clock in the request.</param>
    /// <returns>False if too many removals are in progress, or if the removal has already ended.</returns>
    public bool TryAnnounce(in PeerItem item, ulong sentAt)
    {
        var upcoming = (UpcomingRemoval)item.Detail!;
        ReadOnlySpan<byte> name = item.Key.Bytes.Span;
        var removal = new Removal(upcoming.Id, time.Now + AnnouncementTimeout)
        {
            Prefix = upcoming.IsPrefix ? name.ToArray() : null,
            TagHash = upcoming.IsPrefix ? null : StableHash.Of(name),
        };
        Removal[] added = [removal, .. upcoming.FurtherTags.Select(tag => removal with { TagHash = tag })];
        using (_lock.Enter())
        {
            // A client receives the announcement from every member.
            if (Array.Exists(_announced, each => each.Id == removal.Id)) return true;

            // A member that repeats a prepared removal announces its ID again, but after its watermark.
            if (_endedEarly.Any(ended => ended.Id == removal.Id && sentAt < ended.Watermark)) return false;
            if (_announced.Length + added.Length > MaxAnnounced) return false;
            _announced = [.. _announced, .. added];
            Interlocked.Increment(ref _announcementCount);
            return true;
        }
    }

    /// <summary>Ends an announcement, after this node has raised the removal's final watermark.</summary>
    public void Complete(ulong id, ulong watermark)
    {
        using (_lock.Enter())
        {
            Removal[] others = Array.FindAll(_announced, removal => removal.Id != id);
            if (others.Length == _announced.Length) _endedEarly.Enqueue((id, watermark));
            if (_endedEarly.Count > MaxEndedEarly) _endedEarly.Dequeue();
            _announced = others;
        }
    }

    /// <summary>Drops the announcements of removals that were abandoned.</summary>
    public void Tick()
    {
        long now = time.Now;
        if (!Array.Exists(_announced, removal => now >= removal.ExpiresAt)) return;

        RaiseCountAtExpiration = watermarks.CheckLocalCopies();
        using (_lock.Enter()) _announced = Array.FindAll(_announced, removal => now < removal.ExpiresAt);
    }

    private static bool MatchesAny(Removal[] removals, ReadOnlySpan<byte> key, ReadOnlySpan<byte> tags)
    {
        foreach (Removal removal in removals)
        {
            if (removal.Prefix is { } prefix && key.StartsWith(prefix)) return true;
        }

        foreach (ulong tag in new TagHashEnumerator(tags))
        {
            foreach (Removal removal in removals)
            {
                if (removal.TagHash is { } removed && (tag == removed || tag == TagList.AnyHash)) return true;
            }
        }

        return false;
    }

    private sealed record Removal(ulong Id, long ExpiresAt)
    {
        public byte[]? Prefix { get; init; }

        public ulong? TagHash { get; init; }
    }
}

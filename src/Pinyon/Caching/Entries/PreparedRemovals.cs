using Pinyon.Messages;
using Pinyon.Values;
using Pinyon.Views;

namespace Pinyon.Entries;

/// <summary>
/// The tag removals of one group that this node has prepared, and whose final watermark it does not know yet. Their
/// callers may already have returned. This class is thread-safe, and reads are lock-free.
/// </summary>
internal sealed class PreparedRemovals
{
    private readonly OrderedLock _lock = new();
    private volatile PreparedRemoval[] _removals = [];
    private bool _isWatched;

    public bool IsEmpty => _removals.Length == 0;

    public PreparedRemoval[] All => _removals;

    /// <summary>Returns whether any of the removals may apply to an entry, depending on its final watermark.</summary>
    /// <param name="tags">The entry's tags in <see cref="TagList"/> format, or an empty span.</param>
    public bool Affects(ReadOnlySpan<byte> tags) => Hides(version: 0, tags);

    /// <summary>Returns whether an entry is at or below this node's own watermark for one of the removals.</summary>
    public bool Hides(ulong version, ReadOnlySpan<byte> tags)
    {
        foreach (PreparedRemoval removal in _removals)
        {
            if (version <= removal.Watermark && removal.Affects(tags)) return true;
        }

        return false;
    }

    public PreparedRemoval? Find(ulong id)
    {
        foreach (PreparedRemoval removal in _removals)
        {
            if (removal.Id == id) return removal;
        }

        return null;
    }

    /// <summary>Adds a removal, unless it is a repetition.</summary>
    /// <returns>True if the caller must watch the removals until <see cref="ContinuesWatch"/> returns false.</returns>
    public bool Add(PreparedRemoval removal)
    {
        using (_lock.Enter())
        {
            if (Find(removal.Id) is null) _removals = [.. _removals, removal];
            return !Interlocked.Exchange(ref _isWatched, true);
        }
    }

    /// <summary>Ends a removal, if it is among these, and wakes the requests that wait for it.</summary>
    /// <param name="id">The removal's ID.</param>
    /// <param name="tasks">Runs those requests, because the caller may hold the locks of their keys.</param>
    public void Complete(ulong id, BackgroundTasks tasks)
    {
        if (IsEmpty) return;
        using (_lock.Enter())
        {
            if (Find(id) is not { } removal) return;

            int index = Array.IndexOf(_removals, removal);
            _removals = [.. _removals.AsSpan(0, index), .. _removals.AsSpan(index + 1)];
            if (removal.Waiters is { } waiters) tasks.Defer(waiters.SetResult);
        }
    }

    /// <summary>Waits until some of the present removals have ended, or are overdue.</summary>
    /// <remarks>A removal that is prepared later does not matter, because its caller has not returned yet.</remarks>
    public async ValueTask WaitAsync(
        Predicate<PreparedRemoval> isAwaited, long maxMilliseconds, NodeContext node, CancellationToken token)
    {
        long end = node.Time.Now + maxMilliseconds;
        foreach (PreparedRemoval removal in _removals)
        {
            var wait = TimeSpan.FromMilliseconds(Math.Min(removal.AwaitedUntil, end) - node.Time.Now);
            if (wait <= TimeSpan.Zero || !isAwaited(removal)) continue;

            Task ended;
            using (_lock.Enter())
            {
                ended = _removals.Contains(removal) ? (removal.Waiters ??= new()).Task : Task.CompletedTask;
            }
            await ended.CompletesWithinAsync(wait, node.TimeProvider, token);
        }
    }

    public bool ContinuesWatch()
    {
        using (_lock.Enter()) return _isWatched = !IsEmpty;
    }
}

/// <summary>One of the <see cref="PreparedRemovals"/>.</summary>
/// <param name="tag">The first tag.</param>
/// <param name="step">The detail of the request that has prepared the removal.</param>
/// <param name="view">The cluster view at that request.</param>
/// <param name="preparedAt">The time of that request, in monotonic milliseconds.</param>
internal sealed class PreparedRemoval(CacheKey tag, RemovalStep step, ClusterView view, long preparedAt)
{
    /// <summary>
    /// The time after its preparation until which requests wait for a removal, in milliseconds. It normally ends within
    /// a round trip. If it does not, its sender or another member has failed.
    /// </summary>
    public const int MaxWait = 1000;

    private readonly ulong _tagHash = StableHash.Of(tag.Bytes.Span);

    public ulong Id => step.Id;

    public CacheKey Tag => tag;

    public ulong[] FurtherTags => step.FurtherTags;

    public ClusterView View => view;

    /// <summary>The version up to which this node hides the entries, or 0 if it does not hide them yet.</summary>
    /// <remarks>
    /// Members do not exchange it. One that learned it before its own preparation would take it for a missed removal,
    /// and would invalidate all copies of its entries.
    /// </remarks>
    public ulong Watermark
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <summary>The end of <see cref="MaxWait"/>, in monotonic milliseconds.</summary>
    public long AwaitedUntil => preparedAt + MaxWait;

    /// <summary>Wakes the requests that wait for the removal, or is null if there are none.</summary>
    public TaskCompletionSource? Waiters { get; set; }

    /// <summary>The number of periodic checks that have found the removal. It does not grow during a freeze.</summary>
    public int Checks { get; set; }

    /// <summary>Returns whether an entry has one of the removed tags.</summary>
    public bool Affects(ReadOnlySpan<byte> tags)
    {
        foreach (ulong hash in new TagHashEnumerator(tags))
        {
            if (hash == _tagHash || hash == TagList.AnyHash || step.FurtherTags.AsSpan().Contains(hash)) return true;
        }

        return false;
    }
}

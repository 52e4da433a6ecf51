using Pinyon.Messages;
using Pinyon.Values;

namespace Pinyon.Entries;

/// <summary>
/// The tag removals of one group that this node has prepared, and whose final watermark it does not know yet. Their
/// callers may already have returned. This class is thread-safe, and reads are lock-free.
/// </summary>
internal sealed class PreparedRemovals
{
    private readonly Lock _lock = new();
    private volatile PreparedRemoval[] _removals = [];
    private bool _isWatched;

    public bool IsEmpty => _removals.Length == 0;

    public PreparedRemoval[] All => _removals;

    /// <summary>Returns whether any of the removals applies to an entry.</summary>
    /// <param name="tags">The entry's tags in <see cref="TagList"/> format, or an empty span.</param>
    public bool Affects(ReadOnlySpan<byte> tags)
    {
        foreach (PreparedRemoval removal in _removals)
        {
            if (removal.Affects(tags)) return true;
        }

        return false;
    }

    /// <summary>Adds a removal, unless it is a repetition.</summary>
    /// <returns>True if the caller must watch the removals until <see cref="ContinuesWatch"/> returns false.</returns>
    public bool Add(PreparedRemoval removal)
    {
        lock (_lock)
        {
            if (IndexOf(removal.Id) < 0) _removals = [.. _removals, removal];
            return !Interlocked.Exchange(ref _isWatched, true);
        }
    }

    /// <summary>Ends a removal, if it is among these, and wakes the requests that wait for it.</summary>
    /// <param name="id">The removal's ID.</param>
    /// <param name="tasks">Runs those requests, because the caller may hold the locks of their keys.</param>
    public void Complete(ulong id, BackgroundTasks tasks)
    {
        if (IsEmpty) return;
        lock (_lock)
        {
            int index = IndexOf(id);
            if (index < 0) return;

            if (_removals[index].Waiters is { } waiters) tasks.Defer(waiters.SetResult);
            _removals = [.. _removals.AsSpan(0, index), .. _removals.AsSpan(index + 1)];
        }
    }

    /// <summary>Returns a task that completes when a removal has ended.</summary>
    public Task WaitAsync(PreparedRemoval removal)
    {
        lock (_lock) return _removals.Contains(removal) ? (removal.Waiters ??= new()).Task : Task.CompletedTask;
    }

    public bool ContinuesWatch()
    {
        lock (_lock) return _isWatched = !IsEmpty;
    }

    private int IndexOf(ulong id) => Array.FindIndex(_removals, removal => removal.Id == id);
}

/// <summary>One of the <see cref="PreparedRemovals"/>.</summary>
/// <param name="tag">The first tag.</param>
/// <param name="step">The detail of the request that has prepared the removal.</param>
/// <param name="preparedAt">The time of that request, in monotonic milliseconds.</param>
internal sealed class PreparedRemoval(CacheKey tag, RemovalStep step, long preparedAt)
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

    /// <summary>The end of <see cref="MaxWait"/>, in monotonic milliseconds.</summary>
    public long AwaitedUntil => preparedAt + MaxWait;

    /// <summary>Wakes the requests that wait for the removal, or is null if there are none.</summary>
    public TaskCompletionSource? Waiters { get; set; }

    /// <summary>The number of periodic checks that have found the removal. It does not grow during a freeze.</summary>
    public int Checks { get; set; }

    /// <inheritdoc cref="PreparedRemovals.Affects"/>
    public bool Affects(ReadOnlySpan<byte> tags)
    {
        foreach (ulong hash in new TagHashEnumerator(tags))
        {
            if (hash == _tagHash || hash == TagList.AnyHash || step.FurtherTags.AsSpan().Contains(hash)) return true;
        }

        return false;
    }
}

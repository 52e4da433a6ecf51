using Pinyon.Store;
using Pinyon.Values;

namespace Pinyon.NearCaching;

/// <summary>
/// Passes a large value from its owner to a reader, and copies it into an uncommitted entry of the near cache. The
/// entry is committed only if the reader reads the whole value.
/// </summary>
/// <param name="source">The value from the owner.</param>
/// <param name="uncommitted">The entry, which lacks only the value. This stream disposes it.</param>
/// <param name="commit">Commits the complete entry, if it is still valid.</param>
internal sealed class CopyingValueStream(
    ValueStream source, UncommittedEntry uncommitted, Action<UncommittedEntry> commit) : ValueStream(source.Length)
{
    private const long GraceMilliseconds = 1000;
    private const long MinBytesPerMillisecond = 1 << 10;

    // A thread uses the entry only while it has taken it out of this field.
    private UncommittedEntry? _uncommitted = uncommitted;
    private bool _hasStopped;

    public required ulong KeyHash { get; init; }

    /// <summary>The time at which the value began to arrive, in monotonic milliseconds.</summary>
    public required long StartedAt { get; init; }

    public bool IsCopying => !Volatile.Read(ref _hasStopped);

    /// <summary>Returns whether the reader is so slow that a faster one should copy the value instead.</summary>
    public bool IsSlow(long now) => now - StartedAt > GraceMilliseconds + (Position / MinBytesPerMillisecond);

    /// <summary>Discards the incomplete copy. The reader is not affected. Any thread may call this method.</summary>
    public void StopCopying()
    {
        Volatile.Write(ref _hasStopped, true);
        Interlocked.Exchange(ref _uncommitted, null)?.Dispose();
    }

    protected override async ValueTask<int> ReadNextAsync(Memory<byte> destination, CancellationToken cancellationToken)
    {
        int count = await source.ReadAsync(destination, cancellationToken);
        Copy(destination.Span[..count]);
        return count;
    }

    protected override void Dispose(bool disposing)
    {
        StopCopying();
        source.Dispose();
        base.Dispose(disposing);
    }

    private void Copy(ReadOnlySpan<byte> bytes)
    {
        if (Interlocked.Exchange(ref _uncommitted, null) is not { } entry) return;
        bool needsMore = false;
        try
        {
            entry.Append(bytes);
            needsMore = entry.BytesWritten < entry.Length;
            if (!needsMore) commit(entry);
        }
        finally
        {
            Interlocked.Exchange(ref _uncommitted, entry);
            if (!needsMore || !IsCopying) StopCopying();
        }
    }
}

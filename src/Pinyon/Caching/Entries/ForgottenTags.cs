using Pinyon.Values;

namespace Pinyon.Entries;

/// <summary>
/// Remembers which tags were removed after their watermarks have been forgotten, in four bytes each, so that the result
/// of a slow load can still be judged. Reads are lock-free; changes must not run concurrently.
/// </summary>
internal sealed class ForgottenTags
{
    private const int MaxBatches = 256;

    private volatile ForgottenBatch[] _batches = [];

    /// <summary>The version up to which any tag may have been removed.</summary>
    private ulong _unknownVersion;

    /// <summary>Returns whether one of the tags may have been removed at or after a version.</summary>
    /// <param name="version">The version at which a load started.</param>
    /// <param name="tags">The tags of the load's result in <see cref="TagList"/> format, or an empty span.</param>
    public bool MayCover(ulong version, ReadOnlySpan<byte> tags)
    {
        if (tags.IsEmpty) return false;
        foreach (ForgottenBatch batch in _batches)
        {
            if (version <= batch.Version && batch.ContainsAny(tags)) return true;
        }

        return version <= Volatile.Read(ref _unknownVersion);
    }

    /// <summary>Records that any tag may have been removed up to a version.</summary>
    public void AddUnknown(ulong version) => Volatile.Write(ref _unknownVersion, Math.Max(_unknownVersion, version));

    /// <summary>Records pairs of tag hash and watermark, and drops the oldest ones beyond a memory limit.</summary>
    public void Add(KeyValuePair<ulong, ulong>[] tags, long maxBytes)
    {
        if (tags.Length == 0) return;
        Queue<ForgottenBatch> batches = new(_batches);
        batches.Enqueue(new ForgottenBatch(tags.Max(tag => tag.Value), [.. tags.Select(tag => (uint)tag.Key).Order()]));
        while (batches.Count > MaxBatches || batches.Sum(batch => sizeof(uint) * batch.Hashes.LongLength) > maxBytes)
        {
            AddUnknown(batches.Dequeue().Version);
        }

        _batches = [.. batches];
    }

    /// <summary>The highest watermark and the sorted, shortened hashes of tags that were forgotten together.</summary>
    private sealed record ForgottenBatch(ulong Version, uint[] Hashes)
    {
        public bool ContainsAny(ReadOnlySpan<byte> tags)
        {
            foreach (ulong tag in new TagHashEnumerator(tags))
            {
                if (tag == TagList.AnyHash || Array.BinarySearch(Hashes, (uint)tag) >= 0) return true;
            }

            return false;
        }
    }
}

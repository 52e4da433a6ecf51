using Pinyon.Store.Shards;

namespace Pinyon.Store;

/// <summary>An entry that a scan visits. Holds a copy of the key and metadata, and reads the value on demand.</summary>
internal readonly ref struct VisitedEntry
{
    private readonly ScanBuffer _source;
    private readonly long _now;

    internal VisitedEntry(
        ScanBuffer source, ReadOnlySpan<byte> key, scoped in EntryInfo info, uint consumerMask, long now)
    {
        _source = source;
        _now = now;
        Key = key;
        Info = info;
        ConsumerMask = consumerMask;
    }

    /// <summary>The key's bytes.</summary>
    public ReadOnlySpan<byte> Key { get; }

    /// <summary>The entry's metadata at the time the scan reached the entry.</summary>
    public EntryInfo Info { get; }

    /// <summary>
    /// The bit mask that <see cref="IEntryFilter.GetConsumerMask"/> returned: one bit for each scan consumer that wants
    /// this entry.
    /// </summary>
    public uint ConsumerMask { get; }

    /// <summary>Copies the first bytes of the entry's current value. The read does not count as an access.</summary>
    /// <param name="maxBytes">The maximum number of bytes to copy.</param>
    /// <param name="start">The copy. Valid until the next read, or until <see cref="IScanSink.Visit"/> returns.</param>
    /// <param name="info">
    /// The metadata that matches <paramref name="start"/>, which may be newer than <see cref="Info"/>.
    /// </param>
    /// <returns>False if the entry no longer exists.</returns>
    public bool TryReadStart(int maxBytes, out ReadOnlySpan<byte> start, out EntryInfo info) =>
        _source.TryCopyStart(new EntryKey(Key), _now, maxBytes, out start, out info);
}

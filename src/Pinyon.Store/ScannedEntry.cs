namespace Pinyon.Store;

/// <summary>An entry that a scan visits. Holds a copy of the key and metadata, and reads the value on demand.</summary>
internal readonly ref struct ScannedEntry
{
    /// <summary>The maximum length of a value that <see cref="TryReadValue"/> can copy: 64 KiB.</summary>
    public const int MaxCopiedValueBytes = 64 << 10;

    private readonly IScanValueSource _source;
    private readonly long _now;

    internal ScannedEntry(
        IScanValueSource source, ReadOnlySpan<byte> key, scoped in EntryInfo info, uint consumerMask, long now)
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

    /// <summary>Copies the entry's current value. The read does not count as an access.</summary>
    /// <param name="value">
    /// The value. Valid until the next value is read or <see cref="IScanSink.Visit"/> returns.
    /// </param>
    /// <param name="info">
    /// The metadata that matches <paramref name="value"/>, which may be newer than <see cref="Info"/>.
    /// </param>
    /// <returns>
    /// False if the entry no longer exists, or its value is longer than <see cref="MaxCopiedValueBytes"/>. Use
    /// <see cref="EntryStore.TryPin"/> for larger values.
    /// </returns>
    public bool TryReadValue(out ReadOnlySpan<byte> value, out EntryInfo info) =>
        _source.TryCopyValue(new EntryKey(Key), _now, out value, out info);
}

/// <summary>Reads values on demand for <see cref="ScannedEntry.TryReadValue"/> during a scan.</summary>
internal interface IScanValueSource
{
    /// <summary>Copies a key's current value, without counting the read as an access.</summary>
    /// <returns>
    /// False if the key has no entry, or the value is longer than <see cref="ScannedEntry.MaxCopiedValueBytes"/>.
    /// </returns>
    bool TryCopyValue(scoped EntryKey key, long now, out ReadOnlySpan<byte> value, out EntryInfo info);
}

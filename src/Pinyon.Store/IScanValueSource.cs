namespace Pinyon.Store;

/// <summary>Reads values on demand for <see cref="ScannedEntry.TryReadValue"/> during a scan.</summary>
internal interface IScanValueSource
{
    /// <summary>Copies a key's current value, without counting the read as an access.</summary>
    /// <returns>
    /// False if the key has no entry, or the value is longer than <see cref="ScannedEntry.MaxCopiedValueBytes"/>.
    /// </returns>
    bool TryCopyValue(scoped EntryKey key, long now, out ReadOnlySpan<byte> value, out EntryInfo info);
}

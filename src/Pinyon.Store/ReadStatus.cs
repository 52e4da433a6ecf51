namespace Pinyon.Store;

/// <summary>The result of <see cref="EntryStore.Read"/>: whether the key had an entry.</summary>
internal enum ReadStatus : byte
{
    /// <summary>The key has no entry, or its entry has expired. No value was committed to the sink.</summary>
    NotFound,

    /// <summary>The entry exists, and its value was copied to the sink.</summary>
    Found,
}

using Pinyon.FrontEnds;
using Pinyon.Store;

namespace Pinyon.Entries;

/// <summary>
/// Lets a store copy an entry into the buffer of an <see cref="IValueSink"/>. The sink receives the value only after
/// the reader has checked that the entry is valid.
/// </summary>
/// <param name="sink">The sink, which is copied. Assign <see cref="Sink"/> back to it after the read.</param>
/// <param name="maxBytes">The size of the largest entry to copy.</param>
internal ref struct ValueSinkAdapter<TSink>(TSink sink, long maxBytes) : IEntrySink
    where TSink : IValueSink, allows ref struct
{
    public TSink Sink = sink;

    /// <summary>The entry's stored bytes, including the metadata in front of the value.</summary>
    public Span<byte> Stored;

    public EntryInfo Info;

    /// <summary>Whether the entry exceeded the size limit, and was therefore not copied.</summary>
    public readonly bool IsTooLarge => Info.Length > maxBytes;

    public Span<byte> Reserve(scoped in EntryInfo info) =>
        Stored = info.Length > maxBytes ? default : Sink.Reserve((int)info.Length)[..(int)info.Length];

    public void Commit(scoped in EntryInfo info) => Info = info;

    /// <summary>Passes the value to the sink, unless the sink does not accept its data type.</summary>
    /// <param name="type">The data type of the value.</param>
    /// <param name="offset">The position of the value in <see cref="Stored"/>.</param>
    public void CommitValue(EntryType type, int offset)
    {
        if (type is EntryType.String || TSink.AcceptsAllTypes) Sink.Commit(Stored[offset..]);
    }
}

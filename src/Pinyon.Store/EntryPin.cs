using Pinyon.Store.Entries;

namespace Pinyon.Store;

/// <summary>
/// Gives zero-copy access to a value in store memory. The bytes remain valid and unchanged until the pin is disposed,
/// even if the entry is replaced, removed or evicted.
/// </summary>
/// <remarks>Dispose the pin promptly, because the store cannot reuse pinned memory.</remarks>
internal sealed class EntryPin : IDisposable
{
    private readonly SegmentMemory[] _segments;
    private readonly uint _entry;
    private IValueOwner? _owner;

    internal EntryPin(IValueOwner owner, uint entry, SegmentMemory[] segments, in EntryInfo info)
    {
        _owner = owner;
        _entry = entry;
        _segments = segments;
        Info = info;
        Segments = Array.ConvertAll(segments, segment => (ReadOnlyMemory<byte>)segment.Memory);
    }

    /// <summary>The entry's metadata at the time it was pinned.</summary>
    public EntryInfo Info { get; }

    /// <summary>
    /// The bytes of the value, in order, as segments of up to 64 KiB. The segments must not be used after
    /// <see cref="Dispose"/>.
    /// </summary>
    public IReadOnlyList<ReadOnlyMemory<byte>> Segments { get; }

    /// <summary>Unpins the value, so that the store may move or free its memory.</summary>
    public void Dispose()
    {
        if (Interlocked.Exchange(ref _owner, null) is not { } owner) return;
        Array.ForEach(_segments, segment => ((IDisposable)segment).Dispose());
        owner.Unpin(_entry);
    }
}

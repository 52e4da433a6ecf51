using System.Buffers;
using Pinyon.Store.Entries;

namespace Pinyon.Store;

/// <summary>
/// Gives zero-copy access to a value in store memory. The bytes remain valid and unchanged until the pin is disposed,
/// even if the entry is replaced, removed or evicted.
/// </summary>
/// <remarks>Dispose the pin promptly, because the store cannot reuse pinned memory.</remarks>
internal sealed class EntryPin : IDisposable
{
    private readonly ValueMemory _value;
    private readonly uint _entry;
    private IValueOwner? _owner;

    internal EntryPin(IValueOwner owner, uint entry, ValueMemory value, in EntryInfo info)
    {
        _owner = owner;
        _entry = entry;
        _value = value;
        Info = info;
    }

    /// <summary>The entry's metadata at the time it was pinned.</summary>
    public EntryInfo Info { get; }

    /// <summary>The value, in segments of up to 64 KiB. It must not be used after <see cref="Dispose"/>.</summary>
    public ReadOnlySequence<byte> Bytes => _value.Bytes;

    /// <summary>Unpins the value, so that the store may move or free its memory.</summary>
    public void Dispose()
    {
        if (Interlocked.Exchange(ref _owner, null) is not { } owner) return;
        _value.Dispose();
        owner.Unpin(_entry);
    }
}

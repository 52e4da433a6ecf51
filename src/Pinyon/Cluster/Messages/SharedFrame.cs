using System.Runtime.InteropServices;
using Pinyon.Values;

namespace Pinyon.Messages;

/// <summary>
/// Reads the items of a shared frame in place. A shared frame is a request that carries the small items of many callers
/// to one owner, as the value of its only <see cref="PeerItem"/>. See docs/internals/peer-protocol.md#shared-frames.
/// </summary>
internal ref struct SharedFrame(ReadOnlyMemory<byte> frame)
{
    //   frame   for each item: FrameItem | key | value
    //   reply   for each item: FrameResult; then for each item: value | content type

    /// <summary>The most items that one caller adds to a frame. A frame with this many takes no further ones.</summary>
    public const int MaxBatchItems = 128;

    /// <summary>The most items in a frame, which can be almost full when it takes one more caller's items.</summary>
    public const int MaxItems = 2 * MaxBatchItems;

    /// <summary>The most bytes that one caller adds to a frame. A frame with this many takes no further ones.</summary>
    public const int MaxBatchBytes = 32 << 10;

    /// <summary>The fields of the current item.</summary>
    public FrameItem Item;

    private readonly ReadOnlySpan<byte> _bytes = frame.Span;
    private int _keyStart;
    private int _end;

    public readonly ReadOnlySpan<byte> Key => _bytes.Slice(_keyStart, Item.KeyLength);

    public readonly ReadOnlySpan<byte> Value => _bytes.Slice(_keyStart + Item.KeyLength, Item.ValueLength);

    public static bool Supports(PeerOperation operation) => operation.IsProcedure()
        || operation is PeerOperation.Get or PeerOperation.Load or PeerOperation.Set or PeerOperation.Delete;

    /// <summary>Appends an item to a frame. Its detail is a procedure, the limit of a read, or null.</summary>
    public static void Write(
        ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long timeToLive, PeerDetail? detail, bool startsBatch,
        ByteWriter frame)
    {
        var call = detail as PeerProcedure;
        int length = FrameItem.Size + key.Length + value.Length;
        Span<byte> bytes = frame.GetSpan(length);
        MemoryMarshal.Write(bytes, new FrameItem
        {
            TimeToLive = timeToLive,
            MaxCopiedBytes = call?.MaxCopiedBytes ?? (detail as PeerReadOptions)?.MaxLength ?? int.MaxValue,
            MaxEarlierBytes = call?.MaxEarlierBytes ?? -1,
            KeyLength = (ushort)key.Length,
            ValueLength = (ushort)value.Length,
            Kind = call?.Kind ?? default,
            StartsBatch = startsBatch,
        });
        key.CopyTo(bytes[FrameItem.Size..]);
        value.CopyTo(bytes[(FrameItem.Size + key.Length)..]);
        frame.Advance(length);
    }

    /// <summary>Returns whether a request from the network is a well-formed shared frame.</summary>
    public static bool IsValid(PeerOperation operation, PeerItem[] items)
    {
        if (!Supports(operation) || items is not [{ Value.IsEmpty: false }]) return false;
        var reader = new SharedFrame(items[0].Value);
        for (int count = 0; count < MaxItems && reader.MoveNext(); count++)
        {
            bool isValid = reader.Item is { TimeToLive: >= 0, MaxCopiedBytes: >= 0, Kind: <= ProcedureKind.Update };
            if (!isValid) return false;
        }

        return reader._end == reader._bytes.Length;
    }

    public static int CountCallers(ReadOnlyMemory<byte> frame)
    {
        int count = 0;
        for (var reader = new SharedFrame(frame); reader.MoveNext();) count += reader.Item.StartsBatch ? 1 : 0;
        return count;
    }

    public bool MoveNext()
    {
        if (_bytes.Length - _end < FrameItem.Size) return false;
        Item = MemoryMarshal.Read<FrameItem>(_bytes[_end..]);
        _keyStart = _end + FrameItem.Size;
        _end = _keyStart + Item.KeyLength + Item.ValueLength;
        return _end <= _bytes.Length;
    }

    /// <summary>Returns the current key as a slice of the frame.</summary>
    public readonly CacheKey GetKey(ulong hash, int slot, SlotMapping mapping) =>
        new(frame.Slice(_keyStart, Item.KeyLength), hash, slot, mapping.Source);

    /// <summary>Returns the current item as an ordinary request has it, with a slice of the frame.</summary>
    /// <param name="request">The frame's request.</param>
    /// <param name="key">The current key.</param>
    /// <param name="earlierBytes">The length of the results that the frame has for the item's caller.</param>
    public readonly PeerItem ToItem(PeerRequest request, in CacheKey key, long earlierBytes)
    {
        PeerDetail? detail = null;
        if (request.Items[0].Procedure is { Name: var name })
        {
            int remainingBytes = (int)Math.Max(Item.MaxEarlierBytes - earlierBytes, -1);
            detail = new PeerProcedure(name, [key])
            {
                Kind = request.Operation.IsWrite() ? Item.Kind : ProcedureKind.ReadOnly,
                MaxCopiedBytes = Item.MaxCopiedBytes,
                MaxEarlierBytes = Item.MaxEarlierBytes < 0 ? null : remainingBytes,
            };
        }
        else if (Item.MaxCopiedBytes != int.MaxValue)
        {
            detail = new PeerReadOptions(MaxLength: Item.MaxCopiedBytes);
        }

        ReadOnlyMemory<byte> value = frame.Slice(_keyStart + Item.KeyLength, Item.ValueLength);
        return new PeerItem(key, value, TimeToLive: Item.TimeToLive) { Detail = detail };
    }
}

/// <summary>The little-endian fields that precede each key in a <see cref="SharedFrame"/>.</summary>
[StructLayout(LayoutKind.Sequential, Pack = 1)]
internal struct FrameItem
{
    public const int Size = 22;

    /// <inheritdoc cref="PeerItem.TimeToLive"/>
    public long TimeToLive;

    /// <summary>The length of the stored values that the item's caller has memory for.</summary>
    public int MaxCopiedBytes;

    /// <summary>A procedure's <see cref="PeerProcedure.MaxEarlierBytes"/>, or a negative number for null.</summary>
    public int MaxEarlierBytes;

    public ushort KeyLength;
    public ushort ValueLength;
    public ProcedureKind Kind;

    /// <summary>Whether the item is the first one of its caller.</summary>
    public bool StartsBatch;
}

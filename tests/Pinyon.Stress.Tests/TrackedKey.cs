using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.IO.Hashing;
using System.Runtime.InteropServices;

namespace Pinyon.Stress.Tests;

/// <summary>A key with one writer at a time. It creates values that verify themselves, and checks every read.</summary>
/// <param name="name">The key's text.</param>
/// <param name="minLength">The length of the shortest padding of a value.</param>
/// <param name="maxLength">The length of the longest padding of a value.</param>
internal sealed class TrackedKey(string name, int minLength, int maxLength)
{
    //   value   checksum of the rest | length | number of the write | key | 0 | padding
    private const int LengthOffset = 8;
    private const int NumberOffset = 12;
    private const int KeyOffset = 20;

    /// <summary>The writes that have failed or were cancelled. They may take effect at any later time.</summary>
    private readonly ConcurrentDictionary<long, bool> _writesInDoubt = [];
    private long _started;
    private long _acknowledged;
    private bool _isWriting;

    public string Name => name;

    public CacheKey Key { get; } = new(name);

    /// <summary>The number of the last acknowledged write, or 0. No later read may return an older value.</summary>
    public long Acknowledged => Volatile.Read(ref _acknowledged);

    /// <summary>Starts the next write, unless another caller is writing the key.</summary>
    public bool TryBeginWrite()
    {
        if (Interlocked.Exchange(ref _isWriting, true)) return false;
        Interlocked.Increment(ref _started);
        return true;
    }

    public void EndWrite(bool isAcknowledged)
    {
        if (isAcknowledged) Volatile.Write(ref _acknowledged, _started);
        else _writesInDoubt[_started] = true;
        Volatile.Write(ref _isWriting, false);
    }

    /// <summary>Returns the value of the last started write. For a loader, this method is the database.</summary>
    public byte[] CreateValue() => CreateValue(Volatile.Read(ref _started));

    /// <summary>Returns the value of the write with a given number.</summary>
    public byte[] CreateValue(long number)
    {
        int mixed = HashCode.Combine(Key, number) & int.MaxValue;
        int paddingOffset = KeyOffset + Key.Bytes.Length + 1;
        byte[] value = new byte[paddingOffset + minLength + (mixed % (maxLength - minLength))];
        BinaryPrimitives.WriteInt32LittleEndian(value.AsSpan(LengthOffset), value.Length);
        BinaryPrimitives.WriteInt64LittleEndian(value.AsSpan(NumberOffset), number);
        Key.Bytes.CopyTo(value.AsMemory(KeyOffset));
        Span<long> padding = MemoryMarshal.Cast<byte, long>(value.AsSpan(paddingOffset));
        for (int i = 0; i < padding.Length; i++) padding[i] = (long)mixed * (i + 1);
        BinaryPrimitives.WriteUInt64LittleEndian(value, XxHash3.HashToUInt64(value.AsSpan(LengthOffset)));
        return value;
    }

    /// <summary>Describes why bytes are not a whole value of this key, or returns null.</summary>
    public string? FindDamage(ReadOnlySpan<byte> value)
    {
        bool isIntact = value.Length > KeyOffset
            && BinaryPrimitives.ReadInt32LittleEndian(value[LengthOffset..]) == value.Length
            && BinaryPrimitives.ReadUInt64LittleEndian(value) == XxHash3.HashToUInt64(value[LengthOffset..]);
        if (!isIntact)
        {
            string start = Convert.ToHexString(value[..Math.Min(value.Length, 48)]);
            return $"{name} has a damaged value of {value.Length} bytes, which starts with {start}";
        }

        ReadOnlySpan<byte> rest = value[KeyOffset..];
        var key = new CacheKey(rest[..rest.IndexOf((byte)0)].ToArray());
        return key == Key ? null : $"{name} has the value of {key}";
    }

    /// <summary>Describes why an intact value is too old for a read, or returns null.</summary>
    /// <param name="value">The value that the read has returned.</param>
    /// <param name="acknowledged">The value of <see cref="Acknowledged"/> before the read began.</param>
    public string? FindStaleness(ReadOnlySpan<byte> value, long acknowledged)
    {
        long number = BinaryPrimitives.ReadInt64LittleEndian(value[NumberOffset..]);
        return number >= acknowledged || _writesInDoubt.ContainsKey(number)
            ? null
            : $"{name} has the value of write {number}, after write {acknowledged} was acknowledged";
    }
}

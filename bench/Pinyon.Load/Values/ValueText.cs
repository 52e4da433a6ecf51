using System.Buffers.Text;
using System.Numerics;
using System.Runtime.InteropServices;
using Pinyon.Load.Keys;

namespace Pinyon.Load.Values;

/// <summary>
/// Generates self-checking values, so that a reader can verify that a value was written under its key.
/// </summary>
internal sealed class ValueText
{
    // Values need no escaping in JSON. The layout is:
    //   key-1234 tUcW9…padding…Zk0 1f2e3d4c
    //   └ key    └ differs from    └ CRC-32C of the preceding bytes, in hex
    //              write to write
    // The key reveals a value of another key, and the checksum reveals a torn value. A value that is too small for both
    // consists only of padding.

    /// <summary>The minimum size in bytes of a value that can be verified.</summary>
    public const int MinVerifiableSize = KeyText.MaxLength + 1 + ChecksumLength;

    private const int ChecksumLength = 8;
    private const int Variety = 4096;

    private readonly byte[] _padding;
    private readonly int _size;

    public ValueText(int size, Random random)
    {
        _size = size;
        _padding = new byte[size + Variety];
        random.GetItems("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"u8, _padding);
    }

    public int Size => _size;

    /// <summary>Writes a value of <see cref="Size"/> bytes; different nonces make different values.</summary>
    public void Write(int key, uint nonce, Span<byte> destination)
    {
        Span<byte> value = destination[.._size];
        _padding.AsSpan((int)(nonce % Variety), _size).CopyTo(value);
        if (_size < MinVerifiableSize)
        {
            return;
        }

        int end = KeyText.Write(key, value);
        value[end] = (byte)' ';
        Utf8Formatter.TryFormat(Checksum(value[..^ChecksumLength]), value[^ChecksumLength..], out _, new('x', 8));
    }

    public byte[] ToBytes(int key, uint nonce)
    {
        var value = new byte[_size];
        Write(key, nonce, value);
        return value;
    }

    /// <summary>Whether a value has the right size, begins with its key and ends with its checksum.</summary>
    public bool IsValid(int key, ReadOnlySpan<byte> value)
    {
        Span<byte> name = stackalloc byte[KeyText.MaxLength + 1];
        int length = KeyText.Write(key, name);
        name[length++] = (byte)' ';
        return value.Length == _size
            && _size >= MinVerifiableSize
            && value.StartsWith(name[..length])
            && Utf8Parser.TryParse(value[^ChecksumLength..], out uint checksum, out int parsed, 'x')
            && parsed == ChecksumLength
            && checksum == Checksum(value[..^ChecksumLength]);
    }

    private static uint Checksum(ReadOnlySpan<byte> bytes)
    {
        uint checksum = uint.MaxValue;
        ReadOnlySpan<ulong> words = MemoryMarshal.Cast<byte, ulong>(bytes);
        foreach (ulong word in words)
        {
            checksum = BitOperations.Crc32C(checksum, word);
        }

        foreach (byte rest in bytes[(words.Length * sizeof(ulong))..])
        {
            checksum = BitOperations.Crc32C(checksum, rest);
        }

        return ~checksum;
    }
}

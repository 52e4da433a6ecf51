using System.IO.Compression;
using Pinyon.AspNetCore.Serialization;

namespace Pinyon.AspNetCore.Hybrid.Tiers;

/// <summary>
/// Compresses serialized values with Zstandard (RFC 8878). Also decompresses Brotli (RFC 7932), which the releases
/// before 0.3.0 have stored.
/// </summary>
internal static class PayloadCompressor
{
    /// <summary>The fastest regular level, because a caller waits for the write.</summary>
    private const int Quality = 1;

    /// <summary>A window of 4 MB. The encoder reduces it to the length of the value.</summary>
    private const int WindowBits = 22;

    /// <summary>Compression must save an eighth of a value to be worth the time of every reader.</summary>
    private const int MinSavingDivisor = 8;

    /// <summary>Creates a payload from a header and the compressed form of a value.</summary>
    /// <returns>The payload, or null if compression saves too little.</returns>
    public static PooledBuffer? TryCompress(PayloadHeader header, ReadOnlySpan<byte> value)
    {
        int maxLength = value.Length - (value.Length / MinSavingDivisor) - sizeof(int);
        if (maxLength <= 0) return null;

        var buffer = new PooledBuffer();
        (header with { DecompressedLength = value.Length }).Write(buffer);
        Span<byte> target = buffer.GetSpan(maxLength)[..maxLength];
        if (!ZstandardEncoder.TryCompress(value, target, out int written, Quality, WindowBits))
        {
            buffer.Dispose();
            return null;
        }

        buffer.Advance(written);
        return buffer;
    }

    /// <summary>Decompresses untrusted bytes, and stops after the length that the header states.</summary>
    /// <remarks>Zstandard's window is the result itself, so the input cannot make it allocate more.</remarks>
    /// <exception cref="InvalidDataException">The bytes are damaged, or the value has another length.</exception>
    public static byte[] Decompress(in PayloadHeader header, ReadOnlySpan<byte> compressed)
    {
        var value = new byte[header.DecompressedLength];
        bool isComplete = header.IsBrotli
            ? BrotliDecoder.TryDecompress(compressed, value, out int written)
            : ZstandardDecoder.TryDecompress(compressed, value, out written);
        return isComplete && written == value.Length
            ? value
            : throw new InvalidDataException("The compressed value is damaged.");
    }
}

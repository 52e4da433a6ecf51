using System.IO.Compression;
using Pinyon.AspNetCore.Serialization;

namespace Pinyon.AspNetCore.Hybrid.Tiers;

/// <summary>Compresses and decompresses serialized values with Brotli (RFC 7932).</summary>
internal static class PayloadCompressor
{
    /// <summary>The quality of <see cref="CompressionLevel.Fastest"/>, because a caller waits for the write.</summary>
    private const int Quality = 1;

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
        if (!BrotliEncoder.TryCompress(value, target, out int written, Quality, WindowBits))
        {
            buffer.Dispose();
            return null;
        }

        buffer.Advance(written);
        return buffer;
    }

    /// <summary>Decompresses untrusted bytes, and stops after <paramref name="length"/> bytes of output.</summary>
    /// <exception cref="InvalidDataException">The bytes are damaged, or the value has another length.</exception>
    public static byte[] Decompress(ReadOnlySpan<byte> compressed, int length)
    {
        var value = new byte[length];
        return BrotliDecoder.TryDecompress(compressed, value, out int written) && written == length
            ? value
            : throw new InvalidDataException("The compressed value is damaged.");
    }
}

using System.Buffers;
using Pinyon.Values;

namespace Pinyon.Server.Files;

/// <summary>A part of a file in the heap.</summary>
/// <param name="bytes">The bytes.</param>
/// <param name="pooled">The rented array that has the bytes and that the stream returns, or null.</param>
internal sealed class MemoryValueStream(ReadOnlyMemory<byte> bytes, byte[]? pooled = null) : ValueStream(bytes.Length)
{
    private byte[]? _pooled = pooled;

    /// <summary>Copies a stream, or its first <paramref name="maxLength"/> bytes, and disposes it.</summary>
    public static async Task<ValueStream> CopyAsync(
        ValueStream source, int maxLength, CancellationToken cancellationToken)
    {
        await using (source)
        {
            int length = (int)Math.Min(source.Length, maxLength);
            byte[] array = ByteArrays.Rent(ByteArrays.RoundUp(length));
            Memory<byte> copy = array.AsMemory(0, length);
            await source.FillAsync(copy, cancellationToken);
            return new MemoryValueStream(copy, array);
        }
    }

    protected override ValueTask<int> ReadNextAsync(Memory<byte> destination, CancellationToken cancellationToken)
    {
        bytes.Slice((int)Position, destination.Length).CopyTo(destination);
        return new(destination.Length);
    }

    protected override int SendNextTo(IByteSink sink, int count) =>
        sink.Send(new ReadOnlySequence<byte>(bytes.Slice((int)Position, count)));

    protected override void Dispose(bool disposing)
    {
        if (Interlocked.Exchange(ref _pooled, null) is { } array) ByteArrays.Return(array);
        base.Dispose(disposing);
    }
}

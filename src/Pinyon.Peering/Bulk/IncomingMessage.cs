using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;
using Grpc.Core;
using Pinyon.Messages;
using Pinyon.Peering.Codecs;

namespace Pinyon.Peering.Bulk;

/// <summary>
/// Reads a message from a gRPC stream of chunks in two steps: first its length and header, then the rest.
/// </summary>
/// <remarks>
/// Between the two steps, the caller reserves memory for the message in the message budget, and may have to wait for
/// it. Nothing is read during that wait, so HTTP/2 flow control pauses the sender.
/// </remarks>
internal sealed class IncomingMessage(IAsyncStreamReader<Chunk> chunks, BulkCallTimeouts timeouts, int maxLength)
{
    private Chunk _chunk = new(default);
    private int _offset = sizeof(uint); // The read offset in the current chunk.

    /// <summary>The message's length in bytes, as announced in its first chunk.</summary>
    public int Length { get; private set; }

    /// <summary>The part of the message that arrived in the first chunk, which includes at least the header.</summary>
    public ReadOnlySpan<byte> FirstBytes => _chunk.Data.FirstSpan[sizeof(uint)..];

    /// <summary>Reads the first chunk and the message length that it announces.</summary>
    /// <exception cref="PeerException">
    /// The stream does not start with a message, or the message exceeds the size limit.
    /// </exception>
    public async ValueTask ReadFirstChunkAsync()
    {
        if (!await chunks.MoveNext(timeouts.Token)) throw InvalidMessage("the stream contains no message");
        _chunk = chunks.Current;
        if (_chunk.Data.Length <= sizeof(uint)) throw InvalidMessage("the first chunk contains no header");
        uint length = BinaryPrimitives.ReadUInt32LittleEndian(_chunk.Data.FirstSpan);
        ThrowIfTooLong(length, maxLength);
        Length = (int)length;
    }

    /// <summary>Throws if a message's length exceeds a limit of the receiver.</summary>
    /// <exception cref="PeerException">The message is too large.</exception>
    public static void ThrowIfTooLong(long length, int maxLength)
    {
        if (length <= maxLength) return;
        throw new PeerException(
            PeerFailure.TooLarge, $"the message is larger than the receiver's limit of {maxLength} bytes");
    }

    /// <summary>
    /// Tries to open a stream over the message's payload, so that a large value need not be read into memory. The
    /// caller uses the stream if the payload turns out to be a single value, and otherwise calls
    /// <see cref="ReadAsync"/>.
    /// </summary>
    /// <param name="head">A copy of the message's header and metadata.</param>
    /// <param name="value">A stream over the payload.</param>
    /// <returns>
    /// True if the first chunk contains the whole header and metadata, and the payload is larger than 64 KB.
    /// </returns>
    public bool TryBeginValue(out ReadOnlyMemory<byte> head, [NotNullWhen(true)] out IncomingValue? value)
    {
        int length = MessageReader.GetPayloadOffset(FirstBytes);
        bool isLarge = length > 0 && length <= FirstBytes.Length && Length - length > PeerResult.MaxInlineValueLength;
        head = isLarge ? FirstBytes[..length].ToArray() : default;
        value = isLarge ? new IncomingValue(this, Length - length) : null;
        return isLarge;
    }

    /// <summary>Skips the header and metadata, so that the next read starts at the streamed value.</summary>
    public void SkipHead(int length) => _offset += length;

    /// <summary>
    /// Copies the next bytes of the streamed value into <paramref name="destination"/>, receiving another chunk if
    /// necessary, and returns their count.
    /// </summary>
    /// <exception cref="PeerException">The stream ended before the announced length.</exception>
    public async ValueTask<int> ReadNextAsync(Memory<byte> destination, CancellationToken cancellationToken)
    {
        while (_offset == _chunk.Data.Length)
        {
            _chunk.Release();
            _offset = 0;
            using var linked = CancellationTokenSource.CreateLinkedTokenSource(timeouts.Token, cancellationToken);
            timeouts.StartProgressTimeout();
            if (!await chunks.MoveNext(linked.Token)) throw InvalidMessage("the stream ended within a value");
            timeouts.StopProgressTimeout();
            _chunk = chunks.Current;
        }

        ReadOnlyMemory<byte> next = _chunk.Data.First[_offset..];
        next = next[..Math.Min(next.Length, destination.Length)];
        next.CopyTo(destination);
        _offset += next.Length;
        return next.Length;
    }

    /// <summary>Reads all remaining chunks and returns the whole message in a new array that the caller owns.</summary>
    /// <exception cref="PeerException">The stream has fewer or more bytes than announced.</exception>
    public async ValueTask<ReadOnlyMemory<byte>> ReadAsync()
    {
        // Allocate a new array instead of renting one from a pool. The decoded keys and values are slices of the array,
        // so it stays in use after this method returns.
        byte[] message = GC.AllocateUninitializedArray<byte>(Length);
        int count = ConsumeChunk(sizeof(uint), message);
        timeouts.StartProgressTimeout();
        for (int lastProgress = count; await chunks.MoveNext(timeouts.Token);)
        {
            _chunk = chunks.Current;
            count += ConsumeChunk(0, message.AsSpan(count));
            if (count - lastProgress < BulkCallTimeouts.MinProgressBytes) continue;
            timeouts.StartProgressTimeout();
            lastProgress = count;
        }

        timeouts.StopProgressTimeout();
        return count == Length ? message : throw InvalidMessage("the stream ended within a message");
    }

    private static PeerException InvalidMessage(string reason) => new(PeerFailure.InvalidMessage, reason);

    private int ConsumeChunk(int start, Span<byte> destination)
    {
        ReadOnlySpan<byte> data = _chunk.Data.FirstSpan[start..];
        if (data.Length > destination.Length) throw InvalidMessage("the message has more bytes than were announced");
        data.CopyTo(destination);
        _chunk.Release();
        return data.Length;
    }
}

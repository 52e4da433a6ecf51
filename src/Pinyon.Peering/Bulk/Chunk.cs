using System.Buffers;
using Grpc.Core;

namespace Pinyon.Peering.Bulk;

/// <summary>
/// One part of a large message in a gRPC stream; corresponds to the <c>Chunk</c> message of bulk.proto.
/// </summary>
/// <remarks>
/// The protobuf encoding is implemented by hand, because the generated class makes an extra copy of the data in each
/// direction.
/// <code>
///   | 0x0A | length, varint | data …          an empty chunk is encoded as zero bytes
/// </code>
/// </remarks>
internal sealed class Chunk(ReadOnlySequence<byte> data)
{
    /// <summary>The maximum encoded size of a chunk, in bytes.</summary>
    public const int MaxLength = 64 << 10;

    /// <summary>
    /// The maximum number of data bytes in a chunk that this node sends. The data, the field header and gRPC's message
    /// prefix together fit in 64 KB.
    /// </summary>
    public const int MaxDataLength = MaxLength - 16;

    private const byte DataTag = 0x0A;
    private const int MaxHeaderLength = 6;

    private byte[]? _rented;

    public static Marshaller<Chunk> Marshaller { get; } = new(Write, Read);

    public ReadOnlySequence<byte> Data { get; } = data;

    /// <summary>Returns the buffer of a received chunk to the array pool.</summary>
    public void Release()
    {
        if (Interlocked.Exchange(ref _rented, null) is { } bytes) ArrayPool<byte>.Shared.Return(bytes);
    }

    private static void Write(Chunk chunk, SerializationContext context)
    {
        Span<byte> header = stackalloc byte[MaxHeaderLength];
        int length = WriteHeader(header, (uint)chunk.Data.Length);
        context.SetPayloadLength(length + (int)chunk.Data.Length);
        IBufferWriter<byte> writer = context.GetBufferWriter();
        writer.Write(header[..length]);
        foreach (ReadOnlyMemory<byte> part in chunk.Data) writer.Write(part.Span);
        context.Complete();
    }

    private static int WriteHeader(Span<byte> header, uint length)
    {
        if (length == 0) return 0;
        header[0] = DataTag;
        int count = 1;
        for (; length >= 0x80; length >>= 7) header[count++] = (byte)(length | 0x80);
        header[count++] = (byte)length;
        return count;
    }

    private static Chunk Read(DeserializationContext context)
    {
        var reader = new SequenceReader<byte>(context.PayloadAsReadOnlySequence());
        if (reader.End) return new Chunk(default);
        if (!reader.TryRead(out byte tag) || tag != DataTag || ReadLength(ref reader) != reader.Remaining)
        {
            throw new RpcException(new Status(StatusCode.InvalidArgument, "A chunk must contain only its data field."));
        }

        byte[] bytes = ArrayPool<byte>.Shared.Rent((int)reader.Remaining);
        reader.UnreadSequence.CopyTo(bytes);
        return new Chunk(new ReadOnlySequence<byte>(bytes, 0, (int)reader.Remaining)) { _rented = bytes };
    }

    /// <summary>
    /// Reads a protobuf varint length. Returns -1 if the varint is truncated or longer than four bytes.
    /// </summary>
    private static long ReadLength(ref SequenceReader<byte> reader)
    {
        long length = 0;
        for (int shift = 0; shift < 28 && reader.TryRead(out byte part); shift += 7)
        {
            length |= (long)(part & 0x7F) << shift;
            if (part < 0x80) return length;
        }

        return -1;
    }
}

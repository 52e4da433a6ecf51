using System.Buffers;
using System.Buffers.Binary;
using Pinyon.Messages;
using Pinyon.Values;

namespace Pinyon.Peering.Codecs;

/// <summary>Encodes and decodes the replies that members send to each other.</summary>
internal static class ReplyCodec
{
    // Wire format:
    //   header    ring checksum u64 | clock u64 | lease ID u64 | lease ms u32 | fields of newer versions …
    //   metadata  number of results u32 | results …
    //   payload   the results' values, concatenated

    private const int ClockOffset = sizeof(ulong);
    private const int LeaseIdOffset = ClockOffset + sizeof(ulong);
    private const int LeaseDurationOffset = LeaseIdOffset + sizeof(ulong);
    private const int HeaderLength = LeaseDurationOffset + sizeof(uint);

    /// <summary>Encodes a reply that has no streamed value into <paramref name="writer"/>.</summary>
    public static void Write(PeerReply reply, IBufferWriter<byte> writer) =>
        Write(reply, writer, includesValues: true);

    /// <summary>Encodes a reply, or only its header and metadata if the caller sends the values.</summary>
    public static void Write(PeerReply reply, IBufferWriter<byte> writer, bool includesValues)
    {
        ReadOnlySpan<PeerResult> results = reply.Results;
        long metadataLength = sizeof(uint);
        long payloadLength = 0;
        foreach (ref readonly PeerResult result in results)
        {
            metadataLength += ResultCodec.SizeOf(result);
            if (includesValues) payloadLength += result.Value.Length;
        }

        var message = new MessageWriter(writer, HeaderLength, metadataLength, payloadLength);
        message.Write(reply.RingChecksum);
        message.Write(reply.Clock);
        message.Write(reply.LeaseId);
        message.Write((uint)Math.Min(reply.LeaseMilliseconds, uint.MaxValue));
        message.Write((uint)metadataLength);
        message.Write((uint)results.Length);
        foreach (ref readonly PeerResult result in results) ResultCodec.Write(result, ref message);
        if (payloadLength > 0)
        {
            foreach (ref readonly PeerResult result in results) message.Write(result.Value.Span);
        }

        message.Commit();
    }

    /// <summary>
    /// Decodes and validates a reply received from the network. The reply's keys and values are slices of
    /// <paramref name="message"/>.
    /// </summary>
    public static ProtocolError Read(ReadOnlyMemory<byte> message, out PeerReply? reply) =>
        Read(message, streamedPayload: null, out reply);

    /// <summary>Decodes and validates a reply whose payload may still be arriving as a stream.</summary>
    /// <param name="message">
    /// The reply's header and metadata, followed by its payload if <paramref name="streamedPayload"/> is null.
    /// </param>
    /// <param name="streamedPayload">
    /// The streamed payload, which must be the value of the first result, or null.
    /// </param>
    /// <param name="reply">The decoded reply, or null if the message is invalid.</param>
    public static ProtocolError Read(ReadOnlyMemory<byte> message, ValueStream? streamedPayload, out PeerReply? reply)
    {
        reply = null;
        Span<byte> fields = stackalloc byte[HeaderLength];
        fields.Clear();
        var reader = new MessageReader(message, streamedPayload, fields);
        ProtocolError error = reader.ReadCount(RequestCodec.MaxItems, ResultCodec.MinSize, out int count);
        if (error is not ProtocolError.None) return error;

        var results = count == 0 ? [] : new PeerResult[count];
        for (int i = 0; i < results.Length && error is ProtocolError.None; i++)
        {
            error = ResultCodec.Read(ref reader, out results[i]);
        }

        if (error is not ProtocolError.None) return error;
        if (!reader.IsFullyRead || (streamedPayload is not null && results[0].Stream is null))
        {
            return ProtocolError.Malformed;
        }

        reply = new PeerReply(
            BinaryPrimitives.ReadUInt64LittleEndian(fields),
            BinaryPrimitives.ReadUInt64LittleEndian(fields[ClockOffset..]),
            results,
            BinaryPrimitives.ReadUInt64LittleEndian(fields[LeaseIdOffset..]),
            BinaryPrimitives.ReadUInt32LittleEndian(fields[LeaseDurationOffset..]));
        return ProtocolError.None;
    }
}

using System.Buffers;
using System.Buffers.Binary;
using Pinyon.Peers;

namespace Pinyon.Peering.Frames;

/// <summary>Encodes and decodes the replies that members send to each other.</summary>
internal static class ReplyCodec
{
    // Wire format:
    //   header    ring checksum u64 | clock u64 | lease ID u64 | lease ms u32 | fields of newer versions …
    //   metadata  number of results u32 | results …
    //   payload   the results' values, concatenated

    private const int ClockAt = sizeof(ulong);
    private const int LeaseAt = ClockAt + sizeof(ulong);
    private const int LeaseTimeAt = LeaseAt + sizeof(ulong);
    private const int HeaderLength = LeaseTimeAt + sizeof(uint);

    /// <summary>
    /// Encodes a reply into <paramref name="writer"/>. The bytes of a <see cref="PeerResult.Stream"/> are omitted; the
    /// caller sends them afterwards.
    /// </summary>
    public static void Write(PeerReply reply, IBufferWriter<byte> writer)
    {
        PeerResult only = default;
        ReadOnlySpan<PeerResult> results = MessageWriter.ElementsOf(reply.Results, ref only);
        long meta = sizeof(uint);
        long payload = 0;
        foreach (ref readonly PeerResult result in results)
        {
            meta += ReplyResults.SizeOf(result);
            payload += result.Value.Length;
        }

        var message = new MessageWriter(writer, HeaderLength, meta, payload);
        message.Write(reply.Ring);
        message.Write(reply.Clock);
        message.Write(reply.Lease);
        message.Write((uint)Math.Min(reply.LeaseTime, uint.MaxValue));
        message.Write((uint)meta);
        message.Write((uint)results.Length);
        foreach (ref readonly PeerResult result in results) ReplyResults.Write(result, ref message);
        if (payload > 0)
        {
            foreach (ref readonly PeerResult result in results) message.Write(result.Value.Span);
        }

        message.End();
    }

    /// <summary>
    /// Decodes and validates a reply received from the network. The reply's keys and values are slices of
    /// <paramref name="message"/>.
    /// </summary>
    public static WireFault Read(ReadOnlyMemory<byte> message, out PeerReply? reply) =>
        Read(message, rest: null, out reply);

    /// <summary>Decodes and validates a reply whose payload may still be arriving as a stream.</summary>
    /// <param name="message">
    /// The reply's header and metadata, followed by its payload if <paramref name="rest"/> is null.
    /// </param>
    /// <param name="rest">The streamed payload, which must be the value of the first result, or null.</param>
    /// <param name="reply">The decoded reply, or null if the message is invalid.</param>
    public static WireFault Read(ReadOnlyMemory<byte> message, ValueStream? rest, out PeerReply? reply)
    {
        reply = null;
        Span<byte> fields = stackalloc byte[HeaderLength];
        fields.Clear();
        var reader = new MessageReader(message, rest, fields);
        WireFault fault = reader.ReadCount(RequestCodec.MaxItems, ReplyResults.SmallestSize, out int count);
        if (fault is not WireFault.None) return fault;

        var results = count == 0 ? [] : new PeerResult[count];
        for (int i = 0; i < results.Length && fault is WireFault.None; i++)
        {
            fault = ReplyResults.Read(ref reader, out results[i]);
        }

        if (fault is not WireFault.None) return fault;
        if (!reader.IsWhole || (rest is not null && results[0].Stream is null)) return WireFault.Malformed;

        reply = new PeerReply(
            BinaryPrimitives.ReadUInt64LittleEndian(fields),
            BinaryPrimitives.ReadUInt64LittleEndian(fields[ClockAt..]),
            results,
            BinaryPrimitives.ReadUInt64LittleEndian(fields[LeaseAt..]),
            BinaryPrimitives.ReadUInt32LittleEndian(fields[LeaseTimeAt..]));
        return WireFault.None;
    }
}

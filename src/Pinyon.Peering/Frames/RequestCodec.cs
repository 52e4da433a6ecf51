using System.Buffers;
using System.Buffers.Binary;
using Pinyon.Peers;

namespace Pinyon.Peering.Frames;

/// <summary>Encodes and decodes the requests that members send to each other.</summary>
/// <remarks>
/// Decoding validates all network input, so that the rest of the node can trust a decoded request. Versions and clocks
/// are the exception, because validating them requires the node's own clock. Invalid input produces a
/// <see cref="WireFault"/>, never an exception.
/// </remarks>
internal static class RequestCodec
{
    // Wire format:
    //   header    operation u8 | flags u8 | ring checksum u64 | clock u64 | not after u64 | wait ms u32
    //             | fallback rank u8 | fields of newer versions …
    //   metadata  group | lease holder | traceparent | number of items u32 | items …
    //   payload   the items' values, concatenated
    //
    // A string is its length (u16) followed by UTF-8. Newer versions may append header fields, which older versions
    // skip. An unknown flag is an error.

    /// <summary>The maximum number of items in one message. That many items decode to about 10 MB of objects.</summary>
    public const int MaxItems = 100_000;

    /// <summary>The maximum length of a group name or member name, in characters.</summary>
    private const int MaxNameLength = 255;

    private const int RingAt = 2;
    private const int ClockAt = RingAt + sizeof(ulong);
    private const int NotAfterAt = ClockAt + sizeof(ulong);
    private const int WaitAt = NotAfterAt + sizeof(ulong);
    private const int StandInAt = WaitAt + sizeof(uint);
    private const int HeaderLength = StandInAt + sizeof(byte);

    [Flags]
    private enum Marks : byte
    {
        None = 0,
        Final = 1,
        AsksLease = 2,
        All = Final | AsksLease,
    }

    /// <summary>
    /// Encodes a request into <paramref name="writer"/>. The bytes of a <see cref="PeerItem.Stream"/> are omitted; the
    /// caller sends them afterwards.
    /// </summary>
    public static void Write(PeerRequest request, IBufferWriter<byte> writer)
    {
        PeerHeader header = request.Header;
        string trace = header.Trace ?? "";
        PeerItem only = default;
        ReadOnlySpan<PeerItem> items = MessageWriter.ElementsOf(request.Items, ref only);
        long meta = MessageWriter.SizeOf(request.Group) + MessageWriter.SizeOf(header.Holder)
            + MessageWriter.SizeOf(trace) + sizeof(uint);
        long payload = 0;
        foreach (ref readonly PeerItem item in items)
        {
            meta += RequestItems.SizeOf(item);
            payload += item.Value.Length;
        }

        var message = new MessageWriter(writer, HeaderLength, meta, payload);
        message.Write((byte)request.Operation);
        message.Write((byte)MarksOf(header));
        message.Write(header.Ring);
        message.Write(header.Clock);
        message.Write(header.NotAfter);
        message.Write((uint)Math.Min(header.Wait, uint.MaxValue));
        message.Write((byte)header.StandIn);
        message.Write((uint)meta);
        message.Write(request.Group);
        message.Write(header.Holder);
        message.Write(trace);
        message.Write((uint)items.Length);
        foreach (ref readonly PeerItem item in items) RequestItems.Write(item, ref message);
        if (payload > 0)
        {
            foreach (ref readonly PeerItem item in items) message.Write(item.Value.Span);
        }

        message.End();
    }

    /// <summary>
    /// Returns whether the encoded request that begins with <paramref name="start"/> has an urgent operation, which
    /// bypasses the ordinary message budget.
    /// </summary>
    public static bool IsUrgent(ReadOnlySpan<byte> start)
    {
        if (start.Length <= sizeof(ushort)) return false;
        var operation = (PeerOperation)start[sizeof(ushort)];
        return Enum.IsDefined(operation) && operation.IsUrgent();
    }

    /// <summary>
    /// Decodes and validates a request received from the network. The request's keys and values are slices of
    /// <paramref name="message"/>.
    /// </summary>
    public static WireFault Read(ReadOnlyMemory<byte> message, out PeerRequest? request) =>
        Read(message, rest: null, out request);

    /// <summary>Decodes and validates a request whose payload may still be arriving as a stream.</summary>
    /// <param name="message">
    /// The request's header and metadata, followed by its payload if <paramref name="rest"/> is null.
    /// </param>
    /// <param name="rest">The streamed payload, which must be the value of the request's only item, or null.</param>
    /// <param name="request">The decoded request, or null if the message is invalid.</param>
    public static WireFault Read(ReadOnlyMemory<byte> message, ValueStream? rest, out PeerRequest? request)
    {
        request = null;
        Span<byte> fields = stackalloc byte[HeaderLength];
        fields.Clear();
        var reader = new MessageReader(message, rest, fields);
        var operation = (PeerOperation)fields[0];
        if (reader.IsBroken) return WireFault.Malformed;
        if (!reader.HasHeader) return WireFault.NoHeader;
        if (!Enum.IsDefined(operation) || !Marks.All.HasFlag((Marks)fields[1])) return WireFault.Unsupported;

        string group = reader.ReadName();
        PeerHeader header = ReadHeader(fields) with { Holder = reader.ReadName(), Trace = ReadTrace(ref reader) };
        if (reader.IsBroken) return WireFault.Malformed;
        if (group.Length is 0 or > MaxNameLength) return WireFault.BadGroup;
        if (header.Holder.Length > MaxNameLength) return WireFault.BadHolder;

        WireFault fault = ReadItems(operation, ref reader, out PeerItem[] items);
        if (rest is not null && items.Length != 1) return WireFault.Malformed;
        if (fault is WireFault.None) request = new PeerRequest(operation, group, header, items);
        return fault;
    }

    private static Marks MarksOf(in PeerHeader header) =>
        (header.Final ? Marks.Final : Marks.None)
        | (header.AsksLease ? Marks.AsksLease : Marks.None);

    private static PeerHeader ReadHeader(ReadOnlySpan<byte> fields)
    {
        var marks = (Marks)fields[1];
        return new PeerHeader(
            BinaryPrimitives.ReadUInt64LittleEndian(fields[RingAt..]),
            BinaryPrimitives.ReadUInt64LittleEndian(fields[ClockAt..]),
            Final: marks.HasFlag(Marks.Final),
            BinaryPrimitives.ReadUInt64LittleEndian(fields[NotAfterAt..]),
            BinaryPrimitives.ReadUInt32LittleEndian(fields[WaitAt..]))
        {
            AsksLease = marks.HasFlag(Marks.AsksLease),
            StandIn = fields[StandInAt],
        };
    }

    private static string? ReadTrace(ref MessageReader reader)
    {
        string trace = reader.ReadText();
        return trace.Length > 0 ? trace : null;
    }

    private static WireFault ReadItems(PeerOperation operation, ref MessageReader reader, out PeerItem[] items)
    {
        int most = operation switch
        {
            PeerOperation.Claim or PeerOperation.Extend or PeerOperation.Release or PeerOperation.Deliver => 1,
            PeerOperation.Renew => 0,
            PeerOperation.Clear or PeerOperation.Update or PeerOperation.Scan or PeerOperation.Take
                or PeerOperation.Give or PeerOperation.Publish => 1,
            _ => MaxItems,
        };
        items = [];
        WireFault fault = reader.ReadCount(most, RequestItems.SmallestSize, out int count);
        if (fault is not WireFault.None) return fault;
        if (count == 0 && operation is not (PeerOperation.Revoke or PeerOperation.Renew)) return WireFault.NoItems;

        items = count == 0 ? [] : new PeerItem[count];
        for (int i = 0; i < items.Length && fault is WireFault.None; i++)
        {
            fault = RequestItems.Read(operation, ref reader, out items[i]);
        }

        return fault is WireFault.None && !reader.IsWhole ? WireFault.Malformed : fault;
    }
}

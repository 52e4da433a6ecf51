using System.Buffers;
using System.Buffers.Binary;
using Pinyon.Peers;

namespace Pinyon.Peering.Frames;

/// <summary>Requests between members, as bytes and back.</summary>
/// <remarks>
/// Whatever comes from the network is judged here, so that the core can trust what it gets; only versions and clocks
/// are carried as they are, because the core alone can judge them. Nothing throws on what a peer sends.
/// </remarks>
internal static class RequestCodec
{
    // header   operation u8 | flags u8 | ring u64 | clock u64 | not after u64 | wait ms u32 | stand-in u8 | …
    // meta     group | holder | trace | number of items u32 | items …     a text: length u16 | UTF-8
    // payload  the values of the items, one behind the other
    //
    // A newer version appends fields to the header, and an older one skips them. A flag must be known.

    /// <summary>Most items in one message: a hundred thousand are some 10 MB of objects.</summary>
    public const int MaxItems = 100_000;

    /// <summary>Most characters of a group's name, and of a member's.</summary>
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

    /// <summary>Appends a request to a buffer, all but the bytes of a <see cref="PeerItem.Stream"/>.</summary>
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

    /// <summary>Whether a request takes no message budget, by the first bytes of its message.</summary>
    public static bool IsUrgent(ReadOnlySpan<byte> start) => start.Length > sizeof(ushort)
        && (PeerOperation)start[sizeof(ushort)] is var operation
        && Enum.IsDefined(operation)
        && operation.IsUrgent();

    /// <summary>Reads a request that came from the network. What it returns keeps slices of the message.</summary>
    public static WireFault Read(ReadOnlyMemory<byte> message, out PeerRequest? request) =>
        Read(message, rest: null, out request);

    /// <summary>Same, of a message whose payload has not come yet.</summary>
    /// <param name="message">Its header and its meta.</param>
    /// <param name="rest">Its payload: the long value of the only item, else the message is malformed.</param>
    /// <param name="request">The request, if nothing is wrong with it.</param>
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

using System.Buffers;
using System.Buffers.Binary;
using Pinyon.Messages;
using Pinyon.Values;

namespace Pinyon.Peering.Codecs;

/// <summary>Encodes and decodes the requests that members send to each other.</summary>
/// <remarks>
/// Decoding validates all network input, so that the rest of the node can trust a decoded request. Versions and clocks
/// are the exception, because validating them requires the node's own clock. Invalid input produces a
/// <see cref="ProtocolError"/>, never an exception.
/// </remarks>
internal static class RequestCodec
{
    // Wire format:
    //   header    operation u8 | flags u8 | ring checksum u64 | clock u64 | not after u64 | wait ms u32
    //             | fallback rank u8 | load depth u16, unless it is zero | fields of newer versions …
    //   metadata  group | sender | traceparent | number of items u32 | items …
    //   payload   the items' values, concatenated
    //
    // A string is its length (u16) followed by UTF-8. Newer versions may append header fields, which older versions
    // skip. An unknown flag is an error.

    /// <summary>The maximum number of items in one message.</summary>
    public const int MaxItems = OperationDefinition.MaxRequestKeys;

    /// <summary>The maximum length of a group name or member name, in characters.</summary>
    private const int MaxNameLength = 255;

    private const int RingChecksumOffset = 2;
    private const int ClockOffset = RingChecksumOffset + sizeof(ulong);
    private const int NotAfterOffset = ClockOffset + sizeof(ulong);
    private const int WaitOffset = NotAfterOffset + sizeof(ulong);
    private const int FallbackRankOffset = WaitOffset + sizeof(uint);
    private const int HeaderLength = FallbackRankOffset + sizeof(byte);
    private const int NestedHeaderLength = HeaderLength + sizeof(ushort);

    [Flags]
    private enum HeaderFlags : byte
    {
        None = 0,
        Redirected = 1,
        RequestsLease = 2,
        UsesNearCache = 4,
        SharedFrame = 8,
        All = Redirected | RequestsLease | UsesNearCache | SharedFrame,
    }

    /// <summary>Encodes a request that has no streamed value into <paramref name="writer"/>.</summary>
    public static void Write(PeerRequest request, IBufferWriter<byte> writer) =>
        Write(request, writer, includesValues: true);

    /// <summary>Encodes a request, or only its header and metadata if the caller sends the values.</summary>
    public static void Write(PeerRequest request, IBufferWriter<byte> writer, bool includesValues)
    {
        PeerHeader header = request.Header;
        string trace = header.TraceParent ?? "";
        ReadOnlySpan<PeerItem> items = request.Items;
        long metadataLength = MessageWriter.SizeOf(request.Group) + MessageWriter.SizeOf(header.Sender)
            + MessageWriter.SizeOf(trace) + sizeof(uint);
        long payloadLength = 0;
        foreach (ref readonly PeerItem item in items)
        {
            metadataLength += ItemCodec.SizeOf(item);
            if (includesValues) payloadLength += item.Value.Length;
        }

        int headerLength = header.LoadDepth == 0 ? HeaderLength : NestedHeaderLength;
        var message = new MessageWriter(writer, headerLength, metadataLength, payloadLength);
        message.Write((byte)request.Operation);
        message.Write((byte)FlagsOf(header));
        message.Write(header.RingChecksum);
        message.Write(header.Clock);
        message.Write(header.NotAfter);
        message.Write((uint)Math.Min(header.WaitMilliseconds, uint.MaxValue));
        message.Write((byte)header.FallbackRank);
        if (header.LoadDepth != 0) message.Write(header.LoadDepth);
        message.Write((uint)metadataLength);
        message.Write(request.Group);
        message.Write(header.Sender);
        message.Write(trace);
        message.Write((uint)items.Length);
        foreach (ref readonly PeerItem item in items) ItemCodec.Write(item, ref message);
        if (payloadLength > 0)
        {
            foreach (ref readonly PeerItem item in items) message.Write(item.Value.Span);
        }

        message.Commit();
    }

    /// <summary>Decodes the operation and the fixed header fields from the first bytes of a large request.</summary>
    /// <returns>False if the bytes are too few, the operation is unknown, or it is a shared frame.</returns>
    public static bool TryReadHeader(ReadOnlySpan<byte> start, out PeerOperation operation, out PeerHeader header)
    {
        operation = default;
        header = default;
        if (start.Length < sizeof(ushort) + HeaderLength) return false;
        operation = (PeerOperation)start[sizeof(ushort)];
        header = ReadHeader(start[sizeof(ushort)..]);
        return Enum.IsDefined(operation) && !header.IsSharedFrame;
    }

    /// <summary>
    /// Decodes and validates a request received from the network. The request's keys and values are slices of
    /// <paramref name="message"/>.
    /// </summary>
    public static ProtocolError Read(ReadOnlyMemory<byte> message, out PeerRequest? request) =>
        Read(message, streamedPayload: null, out request);

    /// <summary>Decodes and validates a request whose payload may still be arriving as a stream.</summary>
    /// <param name="message">
    /// The request's header and metadata, followed by its payload if <paramref name="streamedPayload"/> is null.
    /// </param>
    /// <param name="streamedPayload">
    /// The streamed payload, which must be the value of the request's only item, or null.
    /// </param>
    /// <param name="request">The decoded request, or null if the message is invalid.</param>
    public static ProtocolError Read(
        ReadOnlyMemory<byte> message, ValueStream? streamedPayload, out PeerRequest? request)
    {
        request = null;
        Span<byte> fields = stackalloc byte[NestedHeaderLength];
        fields.Clear();
        var reader = new MessageReader(message, streamedPayload, fields);
        var operation = (PeerOperation)fields[0];
        if (reader.IsMalformed) return ProtocolError.Malformed;
        if (!reader.HasHeader) return ProtocolError.NoHeader;
        if (!Enum.IsDefined(operation) || !HeaderFlags.All.HasFlag((HeaderFlags)fields[1]))
        {
            return ProtocolError.Unsupported;
        }

        string group = reader.ReadName();
        PeerHeader header = ReadHeader(fields) with
        {
            LoadDepth = BinaryPrimitives.ReadUInt16LittleEndian(fields[HeaderLength..]),
            Sender = reader.ReadName(),
            TraceParent = ReadTrace(ref reader),
        };
        if (reader.IsMalformed) return ProtocolError.Malformed;
        if (group.Length is 0 or > MaxNameLength) return ProtocolError.BadGroup;
        if (header.Sender.Length > MaxNameLength) return ProtocolError.BadSender;

        ProtocolError error = ReadItems(operation, ref reader, out PeerItem[] items);
        if (streamedPayload is not null && items.Length != 1) return ProtocolError.Malformed;
        if (error is not ProtocolError.None) return error;
        if (header.IsSharedFrame && !SharedFrame.IsValid(operation, items)) return ProtocolError.Malformed;
        request = new PeerRequest(operation, group, header, items);
        return error;
    }

    private static HeaderFlags FlagsOf(in PeerHeader header) =>
        (header.IsRedirected ? HeaderFlags.Redirected : HeaderFlags.None)
        | (header.RequestsLease ? HeaderFlags.RequestsLease : HeaderFlags.None)
        | (header.IsSharedFrame ? HeaderFlags.SharedFrame : HeaderFlags.None)
        | (header.UsesNearCache ? HeaderFlags.UsesNearCache : HeaderFlags.None);

    private static PeerHeader ReadHeader(ReadOnlySpan<byte> fields)
    {
        var flags = (HeaderFlags)fields[1];
        return new PeerHeader(
            BinaryPrimitives.ReadUInt64LittleEndian(fields[RingChecksumOffset..]),
            BinaryPrimitives.ReadUInt64LittleEndian(fields[ClockOffset..]),
            IsRedirected: flags.HasFlag(HeaderFlags.Redirected),
            BinaryPrimitives.ReadUInt64LittleEndian(fields[NotAfterOffset..]),
            BinaryPrimitives.ReadUInt32LittleEndian(fields[WaitOffset..]))
        {
            RequestsLease = flags.HasFlag(HeaderFlags.RequestsLease),
            UsesNearCache = flags.HasFlag(HeaderFlags.UsesNearCache),
            IsSharedFrame = flags.HasFlag(HeaderFlags.SharedFrame),
            FallbackRank = fields[FallbackRankOffset],
        };
    }

    private static string? ReadTrace(ref MessageReader reader)
    {
        string trace = reader.ReadText();
        return trace.Length > 0 ? trace : null;
    }

    private static ProtocolError ReadItems(PeerOperation operation, ref MessageReader reader, out PeerItem[] items)
    {
        OperationDefinition definition = operation.GetDefinition();
        items = [];
        ProtocolError error = reader.ReadCount(definition.MaxItems, ItemCodec.MinSize, out int count);
        if (error is not ProtocolError.None) return error;
        if (count < definition.MinItems) return ProtocolError.NoItems;

        items = count == 0 ? [] : new PeerItem[count];
        int keyCount = 0;
        for (int i = 0; i < items.Length && error is ProtocolError.None; i++)
        {
            error = ItemCodec.Read(definition, ref reader, out items[i]);
            keyCount += items[i].KeyCount;
            if (keyCount > OperationDefinition.MaxRequestKeys) return ProtocolError.TooManyItems;
        }

        return error is ProtocolError.None && !reader.IsFullyRead ? ProtocolError.Malformed : error;
    }
}

using System.Text;

namespace Pinyon.Hostile.Tests.Clients;

/// <summary>Encodes peer protocol messages by hand, so that a hostile client can violate the protocol.</summary>
internal static class PeerProtocolBytes
{
    // Wire format:
    //   hello    "pinyon peer " | oldest u16 | newest u16 | length u16 | run ID u64 | clock u64 | name | rejection
    //            | zone | cluster name
    //   frame    length u32 | request ID u32 | type u8 | message …
    //   request  length u16 | header | length u32 | group, lease holder, trace, item count u32, items | values
    //   item     field mask u16 | key | the fields in the mask

    public const byte Get = 0;
    public const byte Set = 2;
    public const byte Replicate = 8;

    private const byte RequestFrameType = 2;
    private const byte LargeRequestFrameType = 7;
    private const byte DataFrameType = 8;
    private const ushort HasValue = 1;
    private const ushort HasState = 1 << 8;

    public static byte[] Hello { get; } = Write(static writer =>
    {
        byte[] name = Encoding.UTF8.GetBytes("stranger");
        byte[] cluster = Encoding.UTF8.GetBytes("pinyon");
        writer.Write("pinyon peer "u8);
        writer.Write((ushort)1);
        writer.Write(ushort.MaxValue);
        writer.Write((ushort)(24 + name.Length + cluster.Length));
        writer.Write(0UL);
        writer.Write(0UL);
        WriteText(writer, name);
        WriteText(writer, []);
        WriteText(writer, []);
        WriteText(writer, cluster);
    });

    public static byte[] Frame(int requestId, byte[] message, int announced) =>
        Frame(RequestFrameType, requestId, message, announced);

    public static byte[] Frame(byte type, int requestId, byte[] message, int announced) => Write(writer =>
    {
        writer.Write(announced);
        writer.Write(requestId);
        writer.Write(type);
        writer.Write(message);
    });

    public static byte[] Frame(int requestId, byte[] message) => Frame(requestId, message, message.Length);

    /// <summary>Returns the frames that start a large write and send the first bytes of its value.</summary>
    public static byte[] StartOfWrite(string key, int valueLength, int sentBytes)
    {
        byte[] start = Write(writer =>
        {
            writer.Write(valueLength);
            writer.Write(sentBytes);
            writer.Write(Request(Set, key, valueLength));
        });
        byte[] data = Frame(DataFrameType, 1, new byte[sentBytes], sentBytes);
        return [.. Frame(LargeRequestFrameType, 1, start, start.Length), .. data];
    }

    /// <summary>Returns a request for one key, without the bytes of the value.</summary>
    /// <param name="operation">The operation code, such as <see cref="Get"/>.</param>
    /// <param name="key">The key.</param>
    /// <param name="valueLength">The announced length of the value in bytes, or 0 for no value.</param>
    /// <param name="version">The version of a replicated entry, or 0 for no entry state.</param>
    public static byte[] Request(byte operation, string key, int valueLength = 0, ulong version = 0)
    {
        byte[] metadata = Write(writer =>
        {
            WriteText(writer, "default"u8);
            WriteText(writer, []);
            WriteText(writer, []);
            writer.Write(1);
            writer.Write((ushort)((valueLength > 0 ? HasValue : 0) | (version > 0 ? HasState : 0)));
            WriteText(writer, Encoding.UTF8.GetBytes(key));
            if (valueLength > 0) writer.Write(valueLength);
            if (version > 0) WriteState(writer, version);
        });
        return Write(writer =>
        {
            const byte Final = 1;
            writer.Write((ushort)30);
            writer.Write(operation);
            writer.Write(Final);
            writer.Write(0UL); // ring checksum
            writer.Write(version);           // clock
            writer.Write(ulong.MaxValue); // write deadline
            writer.Write(0);                 // wait
            writer.Write(metadata.Length);
            writer.Write(metadata);
        });
    }

    public static byte[] Write(Action<BinaryWriter> write)
    {
        var bytes = new MemoryStream();
        using (var writer = new BinaryWriter(bytes)) write(writer);
        return bytes.ToArray();
    }

    private static void WriteState(BinaryWriter writer, ulong version)
    {
        writer.Write(version);
        writer.Write((byte)0);
        for (int i = 0; i < 4; i++) writer.Write(0UL); // refresh time, stale-if-error time, term, view
    }

    private static void WriteText(BinaryWriter writer, ReadOnlySpan<byte> text)
    {
        writer.Write((ushort)text.Length);
        writer.Write(text);
    }
}

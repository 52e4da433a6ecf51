using System.Buffers.Binary;

namespace Pinyon.Peering.Tests.Codecs;

/// <summary>Creates corrupted copies of messages.</summary>
internal static class Damage
{
    /// <summary>Returns the message with one bit, byte or number changed, truncated, or with a part repeated.</summary>
    public static byte[] Of(byte[] message, Random random)
    {
        byte[] bytes = [.. message];
        int at = random.Next(bytes.Length);
        switch (random.Next(5))
        {
            case 0:
                bytes[at] ^= (byte)(1 << random.Next(8));
                return bytes;
            case 1:
                bytes[at] = (byte)random.Next(256);
                return bytes;
            case 2:
                return bytes[..at];
            case 3:
                byte[] number = BitConverter.GetBytes(uint.MaxValue >> random.Next(32));
                return [.. bytes[..at], .. number, .. bytes.Skip(at + number.Length)];
            default:
                int end = random.Next(at, bytes.Length) + 1;
                return [.. bytes[..end], .. bytes[at..]];
        }
    }

    /// <summary>Returns the message with one byte replaced.</summary>
    public static byte[] Put(byte[] message, int at, byte value)
    {
        byte[] bytes = [.. message];
        bytes[at] = value;
        return bytes;
    }

    /// <summary>Returns the message with its header truncated, or extended with unknown fields.</summary>
    public static byte[] WithHeader(byte[] message, int length)
    {
        int now = BinaryPrimitives.ReadUInt16LittleEndian(message);
        byte[] header = message.AsSpan(sizeof(ushort), now).ToArray();
        byte[] changed = [.. header.Take(length), .. Enumerable.Repeat((byte)0xEE, Math.Max(0, length - now))];
        return [.. BitConverter.GetBytes((ushort)length), .. changed, .. message.AsSpan(sizeof(ushort) + now)];
    }
}

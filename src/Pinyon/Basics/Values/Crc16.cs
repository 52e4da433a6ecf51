using System.Runtime.CompilerServices;

namespace Pinyon.Values;

/// <summary>Computes CRC-16/XMODEM: polynomial 0x1021, initial value 0, no bit reflection and no final XOR.</summary>
/// <remarks>
/// Redis Cluster uses this checksum to map keys to hash slots. The checksum of "123456789" is 0x31C3.
/// </remarks>
internal static class Crc16
{
    /*
     * This is the slicing-by-8 algorithm [1]. A CRC is linear: the checksum of eight bytes is the XOR of the checksums
     * of the individual bytes, each padded with zeros to the end of the block. Eight bytes therefore need eight
     * independent table lookups, which the processor runs in parallel, whereas a single table needs eight dependent
     * lookups. The two bytes of the running CRC are XORed into the first two input bytes.
     *
     *   bytes      b0 ^ high   b1 ^ low   b2   b3   b4   b5   b6   b7
     *   table      T7          T6         T5   T4   T3   T2   T1   T0        Tk[b] = CRC of b and then k zero bytes
     *
     * Trade-off: the tables use 4 KB of the processor's L1 cache.
     *
     * [1] M. E. Kounavis, F. L. Berry, "Novel Table Lookup-Based Algorithms for High-Performance CRC Generation",
     *     IEEE Transactions on Computers 57(11), 2008.
     */

    private const int Polynomial = 0x1021;
    private const int Slices = 8;

    private static readonly ushort[] Tables = BuildTables();

    public static ushort Compute(ReadOnlySpan<byte> bytes)
    {
        // The constant length lets the compiler omit the bounds checks of the lookups.
        ReadOnlySpan<ushort> tables = Tables.AsSpan(0, Slices << 8);
        int crc = 0;
        while (bytes.Length >= Slices)
        {
            crc = tables[(7 << 8) + (byte)(bytes[0] ^ (crc >> 8))]
                ^ tables[(6 << 8) + (byte)(bytes[1] ^ crc)]
                ^ tables[(5 << 8) + bytes[2]]
                ^ tables[(4 << 8) + bytes[3]]
                ^ tables[(3 << 8) + bytes[4]]
                ^ tables[(2 << 8) + bytes[5]]
                ^ tables[(1 << 8) + bytes[6]]
                ^ tables[bytes[7]];
            bytes = bytes[Slices..];
        }

        foreach (byte b in bytes)
        {
            crc = Append(tables, crc, b);
        }

        return (ushort)crc;
    }

    /// <summary>Returns the two bytes whose CRC is <paramref name="crc"/>, by undoing its 16 division steps.</summary>
    public static byte[] Invert(ushort crc)
    {
        int message = crc;
        for (int bit = 0; bit < 16; bit++)
        {
            if ((message & 1) != 0) message ^= (1 << 16) | Polynomial;
            message >>= 1;
        }

        return [(byte)(message >> 8), (byte)message];
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int Append(ReadOnlySpan<ushort> tables, int crc, byte b) =>
        ((crc << 8) & 0xFFFF) ^ tables[(crc >> 8) ^ b];

    private static ushort[] BuildTables()
    {
        var tables = new ushort[Slices << 8];
        for (int b = 0; b <= byte.MaxValue; b++)
        {
            int crc = b << 8;
            for (int bit = 0; bit < 8; bit++)
            {
                crc = (crc << 1) ^ ((crc & 0x8000) != 0 ? Polynomial : 0);
            }

            tables[b] = (ushort)crc;
        }

        for (int i = 1 << 8; i < tables.Length; i++)
        {
            tables[i] = (ushort)Append(tables, tables[i - (1 << 8)], 0);
        }

        return tables;
    }
}

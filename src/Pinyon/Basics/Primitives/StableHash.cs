using System.Text;

namespace Pinyon.Primitives;

/// <summary>
/// A stable 64-bit hash function that gives the same result on every member. It places members on the hash ring,
/// computes the checksum of the member list, and hashes entry tags.
/// </summary>
/// <remarks>
/// The function must never change: members with different hash functions would disagree about the owners of keys.
/// </remarks>
internal static class StableHash
{
    /*
     * The hash is defined over bytes with wrapping unsigned 64-bit arithmetic, so any language can reproduce it:
     *
     *   h = 0xCBF29CE484222325
     *   for each byte b:  h = (h xor b) * 0x00000100000001B3                FNV-1a, 64 bits [1]
     *   h = (h xor (h >> 30)) * 0xBF58476D1CE4E5B9                          finalizer of SplitMix64 [2]
     *   h = (h xor (h >> 27)) * 0x94D049BB133111EB
     *   h =  h xor (h >> 31)
     *
     * FNV-1a alone gives similar hashes to names that differ only in their last byte, such as node1 and node2. The
     * finalizer spreads each input bit over all 64 output bits. Hashing one byte at a time is fast enough, because the
     * inputs are short or rarely hashed.
     *
     * [1] IETF draft-eastlake-fnv, "The FNV Non-Cryptographic Hash Algorithm".
     * [2] G. Steele, D. Lea, C. Flood, "Fast Splittable Pseudorandom Number Generators", OOPSLA 2014; mixer 13 of
     *     D. Stafford's "Better Bit Mixing".
     */

    public static ulong Of(ReadOnlySpan<byte> bytes)
    {
        ulong hash = 0xCBF29CE484222325;
        foreach (byte b in bytes)
        {
            hash = (hash ^ b) * 0x100000001B3;
        }

        hash = (hash ^ (hash >> 30)) * 0xBF58476D1CE4E5B9;
        hash = (hash ^ (hash >> 27)) * 0x94D049BB133111EB;
        return hash ^ (hash >> 31);
    }

    public static ulong OfName(string member) => Of(Encoding.UTF8.GetBytes(member));
}

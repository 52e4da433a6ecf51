using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Security.Cryptography;

namespace Pinyon.Store;

/// <summary>
/// Computes the 64-bit key hash that the store's index uses. The hash is fast for short keys and randomly seeded, so
/// clients cannot predict it.
/// </summary>
internal static class KeyHash
{
    // Random secrets that seed the hash. They differ in every process, so an attacker who chooses keys cannot make the
    // keys collide in one bucket.
    //
    // The hash uses folded multiplication: two 64-bit words are multiplied to 128 bits, and the two halves are combined
    // with XOR. Each multiplication consumes 16 bytes of the key; the last 16 bytes may overlap the preceding ones. The
    // length is mixed in last, so keys that differ only in length get different hashes.
    private static readonly ulong Secret0 = CreateSecret(0x9E37_79B9_7F4A_7C15);
    private static readonly ulong Secret1 = CreateSecret(0xD1B5_4A32_D192_ED03);
    private static readonly ulong Secret2 = CreateSecret(0x8CB9_2BA7_2F3D_8DD7);

    /// <summary>
    /// The name of an <see cref="AppContext"/> switch that replaces the random hash seeds with constants, so that
    /// simulation runs are reproducible.
    /// </summary>
    private const string FixedHashesSwitch = "Pinyon.Store.FixedHashes";

    public static ulong Compute(ReadOnlySpan<byte> key) => ComputeInline(key);

    /// <summary>Computes the same hash, for a caller whose constant key length removes most of the code.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static ulong ComputeInline(ReadOnlySpan<byte> key)
    {
        ulong state = Secret0;
        int length = key.Length;
        if (length > 16)
        {
            ReadOnlySpan<byte> last = key[^16..];
            for (; key.Length > 16; key = key[16..])
            {
                state = Fold(ReadUInt64(key) ^ Secret1, ReadUInt64(key[8..]) ^ state);
            }

            key = last;
        }

        // The empty key has the hash 0, so that a key struct whose fields are all zero is a valid empty key.
        if (length == 0) return 0;

        (ulong low, ulong high) = key.Length switch
        {
            >= 8 => (ReadUInt64(key), ReadUInt64(key[^8..])),
            >= 4 => (ReadUInt32(key), ReadUInt32(key[^4..])),
            _ => (((ulong)key[0] << 16) | ((ulong)key[key.Length >> 1] << 8) | key[^1], 0UL),
        };
        state = Fold(low ^ Secret1, high ^ state);
        return Fold(state ^ Secret2, (ulong)length ^ Secret1);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static ulong Fold(ulong left, ulong right)
    {
        ulong high = Math.BigMul(left, right, out ulong low);
        return high ^ low;
    }

    private static ulong ReadUInt64(ReadOnlySpan<byte> bytes) => MemoryMarshal.Read<ulong>(bytes);

    private static ulong ReadUInt32(ReadOnlySpan<byte> bytes) => MemoryMarshal.Read<uint>(bytes);

    // Returns a random secret, or the given constant if the fixed-hashes switch is set. The secret is odd, so it is
    // never zero and multiplying by it loses no information.
    private static ulong CreateSecret(ulong fixedSecret)
    {
        if (AppContext.TryGetSwitch(FixedHashesSwitch, out bool isFixed) && isFixed) return fixedSecret;
        Span<byte> bytes = stackalloc byte[sizeof(ulong)];
        RandomNumberGenerator.Fill(bytes);
        return ReadUInt64(bytes) | 1;
    }
}

namespace Pinyon.Values;

/// <summary>Maps a key to its hash slot as Redis Cluster does: the CRC-16/XMODEM of the key, modulo 16384.</summary>
internal static class KeySlot
{
    public const int Count = 16384;

    /// <summary>Returns the hash slot of <paramref name="key"/>.</summary>
    /// <param name="key">The bytes of the key.</param>
    /// <param name="useHashTags">
    /// Whether to hash only the key's hash tag: the bytes between its first <c>{</c> and the next <c>}</c>, if there
    /// are any. For example, <c>{user1000}.following</c> and <c>{user1000}.followers</c> then share a slot.
    /// </param>
    public static int Of(ReadOnlySpan<byte> key, bool useHashTags) =>
        Crc16.Compute(useHashTags ? GetHashTagOrKey(key) : key) & (Count - 1);

    /// <summary>Returns a key that has the given slot, with or without hash tags.</summary>
    public static byte[] CreateKey(int slot) => Crc16.Invert((ushort)slot);

    private static ReadOnlySpan<byte> GetHashTagOrKey(ReadOnlySpan<byte> key)
    {
        int open = key.IndexOf((byte)'{');
        if (open < 0)
        {
            return key;
        }

        ReadOnlySpan<byte> tagged = key[(open + 1)..];
        int close = tagged.IndexOf((byte)'}');
        return close > 0 ? tagged[..close] : key;
    }
}

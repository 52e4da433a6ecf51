namespace Pinyon.Routing;

/// <summary>Maps a key to its hash slot as Redis Cluster does: the CRC-16/XMODEM of the key, modulo 16384.</summary>
/// <remarks>
/// Hash tags are supported. If the key has at least one byte between its first <c>{</c> and the next <c>}</c>, only
/// those bytes are hashed. For example, <c>{user1000}.following</c> and <c>{user1000}.followers</c> share a slot.
/// </remarks>
internal static class KeySlot
{
    public const int Count = 16384;

    public static int Of(ReadOnlySpan<byte> key) => Crc16.Compute(HashedPart(key)) & (Count - 1);

    private static ReadOnlySpan<byte> HashedPart(ReadOnlySpan<byte> key)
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

using System.Numerics;

namespace Pinyon.Store.Eviction;

/// <summary>Learns the patterns of the keys that are being added, such as <c>shop:*:page:*</c>.</summary>
internal sealed class KeyPatternDetector
{
    // No fixed rule can tell that "page" in "shop:page:shoes" names a kind of entry, and "shoes" only one entry. The
    // detector therefore splits a key at punctuation, and extends the key's pattern by one segment at a time: by the
    // segment's word if that gives a common pattern, or else by a wildcard. It stops if that pattern is rare too, so
    // there are only few patterns, whatever the keys.
    //
    // Patterns are hashed to counters of added charge. A counter belongs to one pattern, and the others that hash to it
    // subtract from it until they can take it over. A collision thus never makes a rare pattern common.
    //
    // Source of the counters: Boyer & Moore, "MJRTY: A Fast Majority Vote Algorithm", 1991.
    private const int CounterCount = 256;
    private const int MaxKeyBytes = 96;
    private const int MaxSegments = 8;
    private const int MinDigestLength = 20;

    // A pattern is common if its charge exceeds the total divided by this number.
    private const int CommonDivisor = 20;

    private readonly uint[] _patterns = new uint[CounterCount];
    private readonly long[] _charges = new long[CounterCount];
    private long _totalCharge;

    public long Bytes => _patterns.Length * (sizeof(uint) + sizeof(long));

    /// <summary>Counts a key, and returns the hash of its pattern.</summary>
    /// <param name="key">The key.</param>
    /// <param name="charge">The charge of the added entry, or 0 to only look the key up.</param>
    /// <param name="maxTotalCharge">The total counted charge at which all counters are halved.</param>
    public uint Add(ReadOnlySpan<byte> key, int charge, long maxTotalCharge)
    {
        if (_totalCharge > maxTotalCharge)
        {
            _totalCharge /= 2;
            foreach (ref long counter in _charges.AsSpan()) counter /= 2;
        }

        _totalCharge += charge;
        ReadOnlySpan<byte> rest = key[..Math.Min(key.Length, MaxKeyBytes)];

        // In a binary key, such as an integer, bytes look like punctuation by chance.
        if (rest.Contains((byte)0)) return 0;
        uint pattern = 0;
        for (int i = 0; i < MaxSegments && !rest.IsEmpty; i++)
        {
            int length = 0;
            while (length < rest.Length && !IsSeparator((char)rest[length])) length++;

            // A wildcard includes the separator, and the length of a digest or a similarly long identifier.
            uint separator = length < rest.Length ? rest[length] : 0u;
            uint digestLength = length < MinDigestLength ? 0 : (uint)length;
            uint withWildcard = BitOperations.Crc32C(~pattern, digestLength << 8 | separator);
            uint withWord = AppendWord(withWildcard, rest[..length]);
            if (withWord != withWildcard && Count(withWord, charge)) pattern = withWord;
            else if (Count(withWildcard, charge)) pattern = withWildcard;
            else return ~pattern;
            rest = rest[Math.Min(length + 1, rest.Length)..];
        }

        return pattern;
    }

    private static bool IsSeparator(char character) =>
        char.IsBetween(character, ' ', '~') && !char.IsAsciiLetterOrDigit(character);

    // Hashes a segment without its trailing digits, so that "page1" and "page2" are the same word.
    private static uint AppendWord(uint hash, ReadOnlySpan<byte> segment)
    {
        while (!segment.IsEmpty && char.IsAsciiDigit((char)segment[^1])) segment = segment[..^1];
        foreach (byte character in segment) hash = BitOperations.Crc32C(hash, character);
        return hash;
    }

    // Adds to a pattern's charge, and returns whether the pattern is common.
    private bool Count(uint pattern, int charge)
    {
        uint index = pattern % CounterCount;
        long previous = _charges[index];
        if (_patterns[index] == pattern)
        {
            // A common pattern counts double, so that one near the limit does not alternate between common and rare.
            bool isCommon = previous > _totalCharge / CommonDivisor;
            _charges[index] += isCommon ? 2L * charge : charge;
            return isCommon;
        }

        if (charge > previous) _patterns[index] = pattern;
        _charges[index] = Math.Abs(previous - charge);
        return false;
    }
}

using System.Security.Cryptography;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Collections;

namespace Pinyon.Resp.Commands;

/// <summary>The arguments of HRANDFIELD, SRANDMEMBER and ZRANDMEMBER that follow the key.</summary>
/// <param name="Count">The number of distinct items, or the negated number of items that may repeat.</param>
/// <param name="WithValues">Whether each field's value or member's score is returned too.</param>
internal readonly record struct RandomCount(long Count, bool WithValues)
{
    /// <summary>The most items that a negative count may ask for.</summary>
    public const int MaxRepeatedItems = 100_000;

    private const int CountIndex = 2;

    /// <summary>A hash set tracks the picked positions only if at most one in this many is picked.</summary>
    private const int SparseRatio = 32;

    private const int BytesPerHashedIndex = 20;

    [ThreadStatic]
    private static Random? _generator;

    /// <summary>This thread's source of random items.</summary>
    /// <remarks>A fixed seed would not make tests reproducible, because each collection has a random order.</remarks>
    public static Random Generator => _generator ??= new Random(RandomNumberGenerator.GetInt32(int.MaxValue));

    /// <summary>Parses a call that has a count. Returns an error text if the call is invalid.</summary>
    /// <param name="arguments">The whole command.</param>
    /// <param name="option">The option that may follow the count, such as <c>WITHVALUES</c>.</param>
    /// <param name="result">The parsed arguments.</param>
    public static string? Parse(CommandArguments arguments, ReadOnlySpan<byte> option, out RandomCount result)
    {
        result = default;
        if (!arguments.TryGetInt64(CountIndex, out long count)) return RespErrors.NotInteger;
        if (count == long.MinValue)
        {
            return $"ERR value is out of range, value must between {-long.MaxValue} and {long.MaxValue}";
        }

        bool hasOption = arguments.Count == CountIndex + 2 && arguments.Is(CountIndex + 1, option);
        if (arguments.Count > CountIndex + 1 && !hasOption) return RespErrors.Syntax;
        if (hasOption && Math.Abs(count) > long.MaxValue / 2) return "ERR value is out of range";
        if (count < -MaxRepeatedItems)
        {
            return $"ERR value is out of range: a negative count must not be below {-MaxRepeatedItems}";
        }

        result = new RandomCount(count, hasOption);
        return null;
    }

    /// <summary>Returns the <c>ReturnedItems</c> of a call, which may be invalid.</summary>
    public static long CountItems(CommandArguments arguments)
    {
        if (arguments.Count <= CountIndex || !arguments.TryGetInt64(CountIndex, out long count)) return 1;
        return count < -MaxRepeatedItems ? 0 : count;
    }

    /// <summary>Returns random positions in a collection with <paramref name="size"/> items, in random order.</summary>
    public int[] PickIndexes(int size, HeapAccount heap)
    {
        if (size == 0) return [];
        long count = Count < 0 ? -Count : Math.Min(Count, size);
        bool isSparse = Count >= 0 && count <= size / SparseRatio;
        heap.Add(count * (isSparse ? sizeof(int) + BytesPerHashedIndex : sizeof(int)));
        int[] indexes = new int[count];
        if (Count < 0)
        {
            for (int i = 0; i < indexes.Length; i++) indexes[i] = Generator.Next(size);
            return indexes;
        }

        if (isSparse) PickFew(indexes, size);
        else PickMany(indexes, size);
        Generator.Shuffle(indexes);
        return indexes;
    }

    // Selection sampling (Knuth's Algorithm S) visits every position, but needs no memory.
    private static void PickMany(int[] indexes, int size)
    {
        int picked = 0;
        for (int position = 0; picked < indexes.Length; position++)
        {
            if (Generator.Next(size - position) < indexes.Length - picked) indexes[picked++] = position;
        }
    }

    // Floyd's algorithm: each step extends the range by one position, and takes that position after a collision.
    private static void PickFew(int[] indexes, int size)
    {
        HashSet<int> picked = new(indexes.Length);
        for (int last = size - indexes.Length; last < size; last++)
        {
            if (!picked.Add(Generator.Next(last + 1))) picked.Add(last);
        }

        picked.CopyTo(indexes);
    }
}

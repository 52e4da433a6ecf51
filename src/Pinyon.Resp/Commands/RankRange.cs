using System.Runtime.InteropServices;

namespace Pinyon.Resp.Commands;

/// <summary>Consecutive positions in a list or a sorted set.</summary>
/// <param name="Start">The lowest position.</param>
/// <param name="Count">The number of positions.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct RankRange(int Start, int Count)
{
    /// <summary>The position after the highest one.</summary>
    public int End => Start + Count;

    /// <summary>Resolves the inclusive indexes of a command. A negative index counts from the end.</summary>
    public static RankRange FromIndexes(long first, long last, int size)
    {
        first = Math.Max(first < 0 ? first + size : first, 0);
        last = Math.Min(last < 0 ? last + size : last, size - 1);
        return first > last ? default : new RankRange((int)first, (int)(last - first + 1));
    }

    /// <summary>Returns a count that <see cref="FromIndexes"/> does not exceed for a collection of any size.</summary>
    public static long GetMaxCount(long first, long last)
    {
        if (first >= 0 && last < 0) return long.MaxValue;
        Int128 count = first < 0 && last >= 0 ? Int128.Min(-(Int128)first, (Int128)last + 1) : (Int128)last - first + 1;
        return (long)Int128.Clamp(count, 0, long.MaxValue);
    }

    /// <summary>Returns up to <paramref name="count"/> positions at the start or at the end of a collection.</summary>
    public static RankRange AtEdge(bool isAtEnd, long count, int size) =>
        new RankRange(0, size).Slice(offset: 0, count, isAtEnd);

    /// <summary>Returns the position at which an iteration in ascending or descending order starts.</summary>
    public int GetFirst(bool isReversed) => isReversed ? End - 1 : Start;

    /// <summary>Applies the option <c>LIMIT</c>.</summary>
    /// <param name="offset">The number of positions to skip. A negative number skips all.</param>
    /// <param name="count">The most positions to return. A negative number stands for no limit.</param>
    /// <param name="isReversed">Whether to count from the highest position.</param>
    public RankRange Slice(long offset, long count, bool isReversed)
    {
        if (offset < 0 || offset >= Count) return default;
        int left = Count - (int)offset;
        int taken = count < 0 ? left : (int)Math.Min(count, left);
        return new RankRange(isReversed ? Start + left - taken : Start + (int)offset, taken);
    }
}

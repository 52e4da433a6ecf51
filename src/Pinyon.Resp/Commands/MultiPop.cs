using Pinyon.Resp.Codec;

namespace Pinyon.Resp.Commands;

/// <summary>The arguments of LMPOP and ZMPOP.</summary>
/// <param name="KeyCount">The number of keys, which start at <see cref="FirstKey"/>.</param>
/// <param name="IsAtEnd">Whether to remove the last items of a collection instead of the first ones.</param>
/// <param name="Count">The most items to remove.</param>
internal readonly record struct MultiPop(int KeyCount, bool IsAtEnd, long Count)
{
    public const int FirstKey = 2;

    /// <summary>Parses a call. Returns an error text if the call is invalid.</summary>
    /// <param name="arguments">The whole command.</param>
    /// <param name="start">The word for the start of a collection, such as <c>LEFT</c>.</param>
    /// <param name="end">The word for the end of a collection, such as <c>RIGHT</c>.</param>
    /// <param name="pop">The parsed arguments.</param>
    public static string? Parse(
        CommandArguments arguments, ReadOnlySpan<byte> start, ReadOnlySpan<byte> end, out MultiPop pop)
    {
        pop = default;
        if (!arguments.TryGetInt64(1, out long keyCount) || keyCount < 1) return "ERR numkeys should be greater than 0";
        if (keyCount >= arguments.Count - FirstKey) return RespErrors.Syntax;

        CommandArguments options = arguments.Skip(FirstKey + (int)keyCount);
        if (!options.Is(0, start) && !options.Is(0, end)) return RespErrors.Syntax;

        long count = 1;
        if (options.Count > 1)
        {
            if (options.Count == 2 || !options.Is(1, "COUNT"u8)) return RespErrors.Syntax;
            if (!options.TryGetInt64(2, out count) || count < 1) return "ERR count should be greater than 0";
            if (options.Count > 3) return RespErrors.Syntax;
        }

        pop = new MultiPop((int)keyCount, options.Is(0, end), count);
        return null;
    }
}

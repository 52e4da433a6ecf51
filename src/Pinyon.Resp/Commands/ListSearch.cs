using System.Runtime.InteropServices;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Collections;

namespace Pinyon.Resp.Commands;

/// <summary>A search for the elements of a list that equal a given one, with the options of LPOS.</summary>
/// <param name="Rank">The number of the first match to return. A negative number searches from the tail.</param>
/// <param name="Count">The most matches to return: 0 for all, and null for one.</param>
/// <param name="MaxCompared">The most elements to compare, or 0 for all.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct ListSearch(long Rank, long? Count = null, long MaxCompared = 0)
{
    /// <summary>The most memory for one index, which a list needs while it doubles its capacity.</summary>
    private const int BytesPerMatch = 3 * sizeof(int);

    private const string ZeroRank = "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second "
        + "... or use negative to start from the end of the list";

    /// <summary>Parses the options of LPOS. Returns an error text if one is invalid.</summary>
    public static string? Parse(CommandArguments options, out ListSearch search)
    {
        search = new ListSearch(Rank: 1);
        for (int i = 0; i < options.Count; i += 2)
        {
            if (i + 1 == options.Count) return RespErrors.Syntax;
            bool isInteger = options.TryGetInt64(i + 1, out long number);
            if (options.Is(i, "RANK"u8))
            {
                if (!isInteger) return RespErrors.NotInteger;
                if (number == 0) return ZeroRank;
                search = search with { Rank = Math.Max(number, -long.MaxValue) };
            }
            else if (options.Is(i, "COUNT"u8))
            {
                if (!isInteger || number < 0) return "ERR COUNT can't be negative";
                search = search with { Count = number };
            }
            else if (options.Is(i, "MAXLEN"u8))
            {
                if (!isInteger || number < 0) return "ERR MAXLEN can't be negative";
                search = search with { MaxCompared = number };
            }
            else
            {
                return RespErrors.Syntax;
            }
        }

        return null;
    }

    /// <summary>Returns the indexes of the matches, in the order of the search.</summary>
    public List<int> Find(ListCollection list, ReadOnlySpan<byte> element)
    {
        bool isReversed = Rank < 0;
        var range = RankRange.AtEdge(isReversed, MaxCompared == 0 ? list.Count : MaxCompared, list.Count);
        int index = range.GetFirst(isReversed);
        long matches = 0;
        List<int> indexes = [];
        foreach (Item item in list.GetRange(index, range.Count, isReversed))
        {
            if (item.Name.SequenceEqual(element) && ++matches >= Math.Abs(Rank))
            {
                list.Heap.Add(BytesPerMatch);
                indexes.Add(index);
                if (indexes.Count == (Count ?? 1)) break;
            }

            index += isReversed ? -1 : 1;
        }

        return indexes;
    }
}

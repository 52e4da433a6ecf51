using System.Runtime.InteropServices;
using Pinyon.Entries;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Collections;
using Pinyon.Resp.Keyspaces;
using Pinyon.Values;

namespace Pinyon.Resp.Commands;

/// <summary>Parses and evaluates one call of a command such as ZUNION. A plain set's scores are 1.</summary>
/// <param name="arguments">The arguments from the number of keys on.</param>
/// <param name="keyspace">The command's keys.</param>
/// <param name="operation">The way in which the sources are combined.</param>
internal ref struct SortedSetCombiner(CommandArguments arguments, Keyspace keyspace, SetOperation operation)
{
    private readonly CommandArguments _arguments = arguments;
    private Source[] _sources = [];
    private Func<double, double, double> _aggregate = Sum;

    public bool WithScores { get; private set; }

    /// <summary>The option <c>LIMIT</c> of ZINTERCARD, or 0 for no limit.</summary>
    public long Limit { get; private set; }

    /// <summary>Parses the arguments. Returns an error text if they are invalid.</summary>
    /// <exception cref="CacheException">A key holds neither a sorted set nor a set.</exception>
    public string? Parse(string commandName, bool acceptsWithScores)
    {
        if (!_arguments.TryGetInt64(0, out long keyCount)) return RespErrors.NotInteger;
        if (keyCount < 1) return $"ERR at least 1 input key is needed for '{commandName}' command";
        if (keyCount >= _arguments.Count) return RespErrors.Syntax;

        // As in Redis, a key of the wrong type is reported before an invalid option.
        _sources = new Source[keyCount];
        for (int i = 0; i < _sources.Length; i++)
        {
            using var members = new SourceReader(keyspace, _arguments[i + 1], OpenMode.Write);
            int count = (keyspace.View as SnapshotView)?.GetFullCount(_arguments[i + 1]) ?? members.Count;
            _sources[i] = new Source(i + 1, count, Weight: 1);
        }

        return ParseOptions(_arguments.Skip(1 + _sources.Length), acceptsWithScores);
    }

    /// <summary>Fills an empty table with the result.</summary>
    public readonly void Combine(ScoreTable result)
    {
        // Redis starts with the smallest source too. The order determines how sums are rounded.
        Source[] sources = operation is SetOperation.Difference ? _sources : [.. _sources.OrderBy(each => each.Count)];
        result.EnsureCapacity(sources[operation is SetOperation.Union ? ^1 : 0].Count);
        for (int i = 0; i < sources.Length; i++)
        {
            using var members = new SourceReader(keyspace, _arguments[sources[i].KeyIndex], OpenMode.Read);
            if (i == 0 || operation is SetOperation.Union) Unite(result, members, sources[i].Weight);
            else if (operation is SetOperation.Difference) Subtract(result, members);
            else Intersect(result, members, sources[i].Weight, _aggregate);
        }
    }

    private static double Sum(double total, double score) => ZeroIfNaN(total + score);

    private static double ZeroIfNaN(double score) => double.IsNaN(score) ? 0 : score;

    private static void Subtract(ScoreTable result, SourceReader members)
    {
        if (members.Count < result.Count)
        {
            foreach (Item member in members.All) result.Remove(member.Name);
        }
        else
        {
            result.Update((name, total) => members.Find(name) is null ? total : null);
        }
    }

    private static void Intersect(
        ScoreTable result, SourceReader members, double weight, Func<double, double, double> aggregate) =>
        result.Update((name, total) => members.Find(name) is { } score ? aggregate(total, weight * score) : null);

    private readonly void Unite(ScoreTable result, SourceReader members, double weight)
    {
        foreach (Item member in members.All)
        {
            result.Add(member.Name, ZeroIfNaN(weight * members.GetScore(member)), _aggregate);
        }
    }

    private string? ParseOptions(scoped CommandArguments options, bool acceptsWithScores)
    {
        bool combinesScores = operation is SetOperation.Union or SetOperation.Intersection;
        for (int i = 0; i < options.Count; i++)
        {
            int remaining = options.Count - i - 1;
            if (combinesScores && remaining >= _sources.Length && options.Is(i, "WEIGHTS"u8))
            {
                foreach (ref Source source in _sources.AsSpan())
                {
                    if (!Scores.TryParse(options[++i], out double weight)) return "ERR weight value is not a float";
                    source = source with { Weight = weight };
                }
            }
            else if (combinesScores && remaining > 0 && options.Is(i, "AGGREGATE"u8))
            {
                if (options.Is(++i, "SUM"u8)) _aggregate = Sum;
                else if (options.Is(i, "MIN"u8)) _aggregate = static (total, score) => score < total ? score : total;
                else if (options.Is(i, "MAX"u8)) _aggregate = static (total, score) => score > total ? score : total;
                else return RespErrors.Syntax;
            }
            else if (acceptsWithScores && options.Is(i, "WITHSCORES"u8))
            {
                WithScores = true;
            }
            else if (operation is SetOperation.IntersectionCount && remaining > 0 && options.Is(i, "LIMIT"u8))
            {
                if (!options.TryGetInt64(++i, out long limit) || limit < 0) return "ERR LIMIT can't be negative";
                Limit = limit;
            }
            else
            {
                return RespErrors.Syntax;
            }
        }

        return null;
    }

    [StructLayout(LayoutKind.Auto)]
    private readonly record struct Source(int KeyIndex, int Count, double Weight);

    /// <summary>Reads a sorted set or a plain set.</summary>
    private readonly struct SourceReader : IDisposable
    {
        private const double PlainScore = 1;

        private readonly HashCollection? _plain;
        private readonly SortedSetCollection _sorted;

        public SourceReader(Keyspace keyspace, ReadOnlySpan<byte> key, OpenMode mode)
        {
            bool isPlain = keyspace.TryPeek(key, out EntryMetadata entry) && entry.Attributes.Type is EntryType.Set;
            if (isPlain) _plain = HashCollection.Open(keyspace, key, EntryType.Set, mode);
            else _sorted = SortedSetCollection.Open(keyspace, key, mode);
        }

        public int Count => _plain?.Count ?? _sorted.Count;

        public ItemRange All => _plain is { } plain ? plain.All : _sorted.GetRange(0, _sorted.Count);

        public double GetScore(Item member) => _plain is null ? member.Score : PlainScore;

        /// <summary>Returns a member's score, or null if the member is missing.</summary>
        public double? Find(ReadOnlySpan<byte> member)
        {
            if (_plain is not { } plain) return _sorted.GetScore(member);
            return plain.Contains(member) ? PlainScore : null;
        }

        public void Dispose()
        {
            if (_plain is { } plain) plain.Dispose();
            else _sorted.Dispose();
        }
    }
}

/// <summary>The way in which a <see cref="SortedSetCombiner"/> combines its sources.</summary>
internal enum SetOperation
{
    Union,

    Intersection,

    /// <summary>An intersection of which only the size is needed.</summary>
    IntersectionCount,

    /// <summary>The members of the first source that no other source has.</summary>
    Difference,
}

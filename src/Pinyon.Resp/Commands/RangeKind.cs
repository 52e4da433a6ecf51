namespace Pinyon.Resp.Commands;

/// <summary>The meaning of the two arguments that select a range of a sorted set.</summary>
internal enum RangeKind
{
    Rank,

    Score,

    /// <summary>The arguments are compared with the members, which should all have the same score.</summary>
    Member,
}

namespace Pinyon.Resp.Commands;

/// <summary>The way in which an array of a sorted set's members includes their scores.</summary>
internal enum ScoreLayout
{
    None,

    /// <summary>Each score follows its member in the same array.</summary>
    Alternating,

    /// <summary>Each member and its score form an array of their own.</summary>
    Pairs,
}

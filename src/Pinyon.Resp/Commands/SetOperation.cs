namespace Pinyon.Resp.Commands;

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

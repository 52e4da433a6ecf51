namespace Pinyon.FrontEnds;

/// <summary>One page of keys from a cluster-wide scan.</summary>
/// <param name="Keys">
/// The keys, in no particular order. The list is empty if no examined key matched, and can be slightly longer than
/// requested.
/// </param>
/// <param name="Next">The cursor for the next page, or <c>default</c> if this is the last page.</param>
internal sealed record ScanPage(IReadOnlyList<CacheKey> Keys, ScanCursor Next)
{
    /// <summary>Whether this is the last page of the scan.</summary>
    public bool IsLast => Next == default;
}

using Pinyon.Analysis;

namespace Pinyon.FrontEnds;

/// <summary>Compares a sample of cached values with their origin.</summary>
/// <remarks>Implemented by <see cref="StalenessAuditor"/>.</remarks>
internal interface IStalenessAuditor
{
    /// <summary>The size of the largest value that is audited.</summary>
    const int MaxValueBytes = 1 << 20;

    /// <summary>Decides whether to audit a read, if it is a hit.</summary>
    /// <param name="weight">The number of reads for which this one stands.</param>
    bool Selects(long weight = 1);

    /// <summary>Audits a key. Never throws: an audit in which anything fails has no result.</summary>
    /// <param name="key">The key, whose bytes must not change.</param>
    /// <param name="read">Returns the version and value of the key's entry. Version 0 skips the audit.</param>
    /// <param name="load">Returns the origin's value, or null if the origin has none.</param>
    Task RunAsync(CacheKey key, Func<Task<(ulong, byte[]?)>> read, Func<Task<byte[]?>> load);
}

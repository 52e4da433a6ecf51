using Pinyon.Analysis;
using Pinyon.Store;

namespace Pinyon.FrontEnds;

/// <summary>Adds the reads and loads that a front end handles itself to a group's analysis.</summary>
/// <remarks>Implemented by <see cref="GroupAnalyzer"/>.</remarks>
internal interface IReadRecorder
{
    /// <summary>Counts a hit on a copy of an entry: in the near cache, or in a transaction's snapshot.</summary>
    void RecordCopyHit(ReadOnlySpan<byte> key);

    /// <summary>Samples an L1 hit. <paramref name="number"/> is the result of incrementing its counter.</summary>
    void RecordL1Hit(string key, long number);

    /// <summary>Counts a miss.</summary>
    /// <param name="key">The key.</param>
    /// <param name="knownCause">The cause, or null to look it up in the history.</param>
    /// <param name="wasCountedAsHit">Whether the key's owner has returned an entry that the caller cannot use.</param>
    void RecordMiss(scoped EntryKey key, MissCause? knownCause, bool wasCountedAsHit = false);

    /// <summary>Counts the load of a key, which shared its duration with the other keys of a batch.</summary>
    void RecordLoad(ReadOnlySpan<byte> key, TimeSpan duration, int batchSize);
}

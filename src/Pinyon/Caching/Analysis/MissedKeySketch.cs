using Pinyon.Store;

namespace Pinyon.Analysis;

/// <summary>Finds the most frequently missed keys. Not thread-safe.</summary>
/// <remarks>
/// This is Space-Saving (Metwally et al., 2005): a new key replaces the key with the lowest rank, and inherits that
/// rank. Every key with more than 1/128 of the misses is found. Only the misses since a key's arrival are reported.
/// </remarks>
internal sealed class MissedKeySketch
{
    private const int Capacity = 128;

    private readonly Candidate[] _candidates = [.. Enumerable.Range(0, Capacity).Select(_ => new Candidate())];

    /// <summary>Returns the keys that were seen to miss more than once.</summary>
    public IEnumerable<MissedKey> GetKeys(Func<ReadOnlySpan<byte>, bool> isMissing) =>
        _candidates.Where(each => each.Samples > 1).Select(each => new MissedKey
        {
            Key = KeyFormatter.Format(each.Key.AsSpan(0, each.KeyLength)),
            Misses = each.Misses,
            Cause = SnakeCase<MissCause>.Of(each.Removal.Cause),
            AbsentSeconds = isMissing(each.Key.AsSpan(0, each.KeyLength)) ? each.LastMissAt - each.AbsentSince : 0,
        });

    /// <summary>Counts a miss, and returns whether the key was already among the most frequently missed.</summary>
    public bool Add(scoped EntryKey key, Removal removal, long weight, uint now)
    {
        Candidate candidate = FindOrReplace(key);

        // A different removal means that the key had an entry between its two misses.
        if (candidate.Samples == 0 || candidate.Removal != removal) candidate.AbsentSince = now;
        candidate.Removal = removal;
        candidate.LastMissAt = now;
        candidate.Samples++;
        candidate.Misses += weight;
        candidate.Rank += weight;
        return candidate.Samples > 1;
    }

    private Candidate FindOrReplace(scoped EntryKey key)
    {
        Candidate lowest = _candidates[0];
        foreach (Candidate candidate in _candidates)
        {
            if (candidate.Hash == key.Hash) return candidate;
            if (candidate.Rank < lowest.Rank) lowest = candidate;
        }

        lowest.Hash = key.Hash;
        lowest.KeyLength = KeyFormatter.Shorten(key.Bytes, lowest.Key);
        lowest.Samples = 0;
        lowest.Misses = 0;
        return lowest;
    }

    private sealed class Candidate
    {
        public readonly byte[] Key = new byte[KeyFormatter.MaxLength];
        public int KeyLength;
        public ulong Hash;
        public long Rank;
        public long Misses;
        public long Samples;
        public Removal Removal;
        public uint AbsentSince;
        public uint LastMissAt;
    }
}

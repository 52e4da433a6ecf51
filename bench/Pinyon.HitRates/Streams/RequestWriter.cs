namespace Pinyon.HitRates.Streams;

/// <summary>
/// Generates synthetic request patterns. All lengths are multiples of the cache's capacity, and the same seed produces
/// the same requests.
/// </summary>
internal sealed class RequestWriter(int entries, int seed)
{
    private readonly List<uint> _keys = [];
    private readonly Random _random = new(seed);
    private uint _nextKey;

    /// <summary>The capacity of the cache in entries, which is the unit of all lengths.</summary>
    public int Entries { get; } = entries;

    /// <summary>A copy of the requests generated so far.</summary>
    public uint[] Keys => [.. _keys];

    /// <summary>
    /// Reserves a range of unused keys, <paramref name="capacities"/> times the capacity long, and returns the first
    /// key.
    /// </summary>
    public uint NewKeys(double capacities)
    {
        uint first = _nextKey;
        _nextKey += (uint)ToCount(capacities);
        return first;
    }

    /// <summary>Converts a multiple of the capacity to a count of at least one.</summary>
    public int ToCount(double capacities) => Math.Max((int)(capacities * Entries), 1);

    /// <summary>Requests the same keys in the same order, again and again.</summary>
    public void Loop(double keys, double requests)
    {
        uint first = NewKeys(keys);
        for (int i = 0; i < ToCount(requests); i++) _keys.Add(first + (uint)(i % ToCount(keys)));
    }

    /// <summary>
    /// Requests each key exactly twice, with <paramref name="apart"/> times the capacity of new keys in between.
    /// </summary>
    public void Recency(double apart, double requests)
    {
        int distance = ToCount(apart);
        uint first = NewKeys(apart + (requests / 2));
        for (int i = 0; i < ToCount(requests) / 2; i++)
        {
            _keys.Add(first + (uint)(i + distance));
            _keys.Add(first + (uint)i);
        }
    }

    /// <summary>Requests keys from a Zipf distribution.</summary>
    public void Popular(ZipfKeys keys, double requests)
    {
        for (int i = 0; i < ToCount(requests); i++) _keys.Add(keys.Draw(_random));
    }

    /// <summary>Requests new keys, each once.</summary>
    public void Scan(double requests)
    {
        uint first = NewKeys(requests);
        for (int i = 0; i < ToCount(requests); i++) _keys.Add(first + (uint)i);
    }

    /// <summary>Interleaves two request patterns at random, until either is exhausted.</summary>
    /// <param name="share">The first pattern's share of the requests, from 0 to 1.</param>
    /// <param name="one">Generates the first pattern with this writer.</param>
    /// <param name="other">Generates the second pattern with this writer.</param>
    public void Mix(double share, Action one, Action other)
    {
        Queue<uint> first = Recorded(one);
        Queue<uint> second = Recorded(other);
        while (true)
        {
            Queue<uint> from = _random.NextDouble() < share ? first : second;
            if (!from.TryDequeue(out uint key)) return;
            _keys.Add(key);
        }
    }

    public ZipfKeys Zipf(double keys, double exponent) => new(NewKeys(keys), ToCount(keys), exponent);

    private Queue<uint> Recorded(Action write)
    {
        int from = _keys.Count;
        write();
        Queue<uint> written = new(_keys.Skip(from));
        _keys.RemoveRange(from, _keys.Count - from);
        return written;
    }
}

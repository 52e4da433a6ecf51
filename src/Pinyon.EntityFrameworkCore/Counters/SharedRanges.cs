using System.Runtime.InteropServices;
using System.Text;
using Pinyon.EntityFrameworkCore.Accounting;

namespace Pinyon.EntityFrameworkCore.Counters;

/// <summary>
/// The cache entry in which the instances keep the <see cref="AccountedRange"/>s of one database. Losing it only costs
/// a joining instance its old entries.
/// </summary>
/// <param name="group">The group that stores the entry.</param>
/// <param name="database">The <see cref="CounterReading.Database"/>.</param>
internal sealed class SharedRanges(CacheGroup group, ulong database)
{
    // The value is a sequence of 64-bit little-endian numbers, three for each account: ID | from | to.

    /// <summary>The first byte of the key. No key of an application has it, because UTF-8 never does.</summary>
    private const byte KeyPrefix = 0xFD;

    private static readonly TimeSpan Lifetime = TimeSpan.FromDays(1);

    private readonly CacheKey _key = new((byte[])[KeyPrefix, .. Encoding.ASCII.GetBytes($"ranges:1:{database:x16}")]);
    private WriteCondition _ifUnchanged;

    /// <summary>The ranges of the latest read, by <see cref="TableAccount.Id"/>.</summary>
    public Dictionary<ulong, AccountedRange> Ranges { get; } = [];

    public async Task ReadAsync(CancellationToken cancellationToken)
    {
        CacheEntry? entry = await group.GetIfPresentAsync(_key, cancellationToken);
        _ifUnchanged = entry is null ? WriteCondition.IfAbsent : WriteCondition.IfVersion(entry.Value.Version);
        Ranges.Clear();
        ReadOnlySpan<long> numbers = MemoryMarshal.Cast<byte, long>(entry.GetValueOrDefault().Bytes.Span);
        for (; numbers is [var id, var from, var to, .. var rest]; numbers = rest) Ranges[(ulong)id] = new(from, to);
    }

    /// <summary>Replaces the ranges. Returns false if another instance has done so since the latest read.</summary>
    public async Task<bool> TryWriteAsync(Dictionary<ulong, AccountedRange> ranges, CancellationToken cancellationToken)
    {
        if (ranges.All(Ranges.Contains)) return true;

        long[] numbers = [.. ranges.SelectMany(each => (long[])[(long)each.Key, each.Value.From, each.Value.To])];
        var value = new CacheValue(MemoryMarshal.AsBytes(numbers.AsSpan()).ToArray(), timeToLive: Lifetime);
        return (await group.TrySetAsync(_key, value, _ifUnchanged, cancellationToken)).IsStored;
    }
}

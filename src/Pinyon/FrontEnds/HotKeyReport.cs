namespace Pinyon.FrontEnds;

/// <summary>A frequently read key and its recent read rate.</summary>
/// <param name="Key">The key, or its first <see cref="MaxKeyLength"/> bytes.</param>
/// <param name="IsTruncated">Whether the key is longer than <paramref name="Key"/>.</param>
/// <param name="ReadsPerSecond">An exponentially weighted average with a half-life of 10 seconds.</param>
internal sealed record HotKeyReport(byte[] Key, bool IsTruncated, double ReadsPerSecond)
{
    /// <summary>The maximum number of a key's bytes that a report contains.</summary>
    public const int MaxKeyLength = 1024;

    public static HotKeyReport Create(ReadOnlySpan<byte> key, double readsPerSecond) =>
        new(key[..Math.Min(key.Length, MaxKeyLength)].ToArray(), key.Length > MaxKeyLength, readsPerSecond);

    /// <summary>
    /// Adds up the rates of equal keys, which an owner and several near caches can report, and returns the
    /// <see cref="GroupReport.MaxHotKeys"/> keys with the highest rates, highest first.
    /// </summary>
    public static IReadOnlyList<HotKeyReport> Merge(IEnumerable<HotKeyReport> keys) =>
    [
        .. keys
            .GroupBy(key => (Convert.ToBase64String(key.Key), key.IsTruncated))
            .Select(same => same.First() with { ReadsPerSecond = same.Sum(key => key.ReadsPerSecond) })
            .OrderByDescending(key => key.ReadsPerSecond)
            .Take(GroupReport.MaxHotKeys),
    ];
}

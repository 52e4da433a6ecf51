using Pinyon.Groups;
using Pinyon.Loading;

namespace Pinyon.Reports;

/// <summary>The part of a <see cref="MemberReport"/> that describes one cache group on that member.</summary>
/// <param name="Name">The name of the group.</param>
/// <param name="IsDeclared">False if the member stores the group only because other members declare it.</param>
/// <param name="Totals">The group's counters and size on the member.</param>
/// <param name="HotKeys">The keys that the member serves most often, from its store or its near cache.</param>
/// <param name="Settings">The result of <see cref="DescribeSettings"/>. Set only in a diagnosis.</param>
internal sealed record GroupReport(
    string Name,
    bool IsDeclared,
    GroupTotals Totals,
    IReadOnlyList<HotKeyReport> HotKeys,
    IReadOnlyDictionary<string, string>? Settings = null)
{
    /// <summary>The maximum number of hot keys that are reported for one group.</summary>
    public const int MaxHotKeys = 10;

    /// <summary>The used fraction of the group's limit on entries that may not be evicted.</summary>
    public double UnevictableUsage { get; init; }

    /// <inheritdoc cref="GroupOptions.OriginName"/>
    public string? OriginName { get; init; }

    /// <summary>What is wrong with the group's origin on the member, or null. Protocol 4 does not report it.</summary>
    public OriginState? OriginState { get; init; }

    /// <summary>Returns the formatted values of the options that members exchange, by configuration key.</summary>
    public static IReadOnlyDictionary<string, string> DescribeSettings(GroupOptions options) =>
        GroupSettings.Compared.ToDictionary(
            setting => setting.Name, setting => setting.Format(setting.Get(options)), StringComparer.Ordinal);
}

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

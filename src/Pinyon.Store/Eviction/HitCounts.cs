namespace Pinyon.Store.Eviction;

/// <summary>Converts between an eviction policy's count of an entry's hits and <see cref="AccessFrequency"/>.</summary>
internal static class HitCounts
{
    /// <summary>The highest number of hits that <see cref="AccessFrequency"/> distinguishes.</summary>
    public const int Max = 2;

    public static AccessFrequency ToFrequency(int hits) => hits switch
    {
        <= 0 => AccessFrequency.Never,
        1 => AccessFrequency.Once,
        _ => AccessFrequency.Repeatedly,
    };

    public static int FromFrequency(AccessFrequency frequency) => frequency switch
    {
        AccessFrequency.Repeatedly => Max,
        AccessFrequency.Once => 1,
        _ => 0,
    };
}

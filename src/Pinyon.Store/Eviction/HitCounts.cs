namespace Pinyon.Store.Eviction;

/// <summary>Converts between an eviction policy's count of an entry's hits and <see cref="AccessFrequency"/>.</summary>
internal static class HitCounts
{
    /// <summary>The highest number of hits that <see cref="AccessFrequency"/> distinguishes.</summary>
    public const int Max = AccessFrequency.Repeatedly - AccessFrequency.Never;

    public static AccessFrequency ToFrequency(int hits) => AccessFrequency.Never + (byte)Math.Clamp(hits, 0, Max);

    public static int FromFrequency(AccessFrequency frequency) => frequency - AccessFrequency.Never;
}

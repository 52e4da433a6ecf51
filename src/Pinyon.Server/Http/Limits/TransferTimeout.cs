namespace Pinyon.Server.Http.Limits;

/// <summary>
/// Computes how long a client may take to upload or download a value of a given size, so that slow clients cannot
/// occupy memory indefinitely. Kestrel's minimum data rate settings cannot allow a fixed time plus a time per megabyte;
/// see docs/internals/decisions.md#kestrel-limits.
/// </summary>
internal static class TransferTimeout
{
    /// <summary>
    /// The minimum transfer rate that a client must sustain after the initial <see cref="GracePeriod"/>, in bytes per
    /// second.
    /// </summary>
    private const long MinBytesPerSecond = 1 << 20;

    private static readonly TimeSpan GracePeriod = TimeSpan.FromSeconds(10);

    public static TimeSpan ForSize(long bytes) => GracePeriod + TimeSpan.FromSeconds(bytes / (double)MinBytesPerSecond);
}

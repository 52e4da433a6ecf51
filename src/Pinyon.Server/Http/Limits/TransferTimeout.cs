namespace Pinyon.Server.Http.Limits;

/// <summary>
/// Computes how long a client may take to upload or download a value of a given size, so that slow clients cannot
/// occupy memory indefinitely. A download may take longer for as long as no other request waits for its memory.
/// Kestrel's minimum data rates cannot express that; see docs/internals/decisions.md#kestrel-limits.
/// </summary>
internal static class TransferTimeout
{
    /// <summary>How long a client may accept nothing of a response.</summary>
    public static readonly TimeSpan StallTimeout = TimeSpan.FromSeconds(60);

    /// <summary>
    /// The minimum transfer rate that a client must sustain after the initial <see cref="GracePeriod"/>, in bytes per
    /// second.
    /// </summary>
    private const long MinBytesPerSecond = 1 << 20;

    private static readonly TimeSpan GracePeriod = TimeSpan.FromSeconds(10);

    public static TimeSpan ForSize(long bytes) => GracePeriod + TimeSpan.FromSeconds(bytes / (double)MinBytesPerSecond);
}

namespace Pinyon.Server.Http.Limits;

/// <summary>
/// Computes how long a client may take to upload or download a value of a given size. The timeout prevents slow clients
/// from occupying memory indefinitely.
/// </summary>
internal static class TransferTime
{
    /// <summary>
    /// The minimum transfer rate that a client must sustain after the initial <see cref="Grace"/>, in bytes per second.
    /// </summary>
    private const long SlowestRate = 1 << 20;

    private static readonly TimeSpan Grace = TimeSpan.FromSeconds(10);

    public static TimeSpan Of(long bytes) => Grace + TimeSpan.FromSeconds(bytes / (double)SlowestRate);
}

namespace Pinyon.Server.Http;

/// <summary>
/// Decides when a request's work is too long for the shared I/O thread on which its handler may run. The handler then
/// awaits <see cref="IoThread.LeaveAsync"/>, which moves only the rest of the calling method to the thread pool.
/// </summary>
internal static class IoThreadLimits
{
    private const int MaxCopiedBytes = 256 << 10;
    private const int MaxTransferredBytes = 2 << 20;
    private const int MaxParsedBytes = 32 << 10;

    /// <summary>Returns whether the caller must leave its thread before it copies that many bytes.</summary>
    public static bool MustLeaveToCopy(long bytes) => MustLeaveToTransfer(bytes, isCopied: true);

    /// <summary>Returns whether the caller must leave its thread before it sends or receives that many bytes.</summary>
    /// <param name="bytes">The length of the body.</param>
    /// <param name="isCopied">False if the socket reads or writes the body's own memory.</param>
    public static bool MustLeaveToTransfer(long bytes, bool isCopied) =>
        bytes > (isCopied ? MaxCopiedBytes : MaxTransferredBytes) && IoThread.IsInUse;

    /// <summary>Returns whether the caller must leave its thread before it parses or encodes that many bytes.</summary>
    public static bool MustLeaveToParse(long bytes) => bytes > MaxParsedBytes && IoThread.IsInUse;
}

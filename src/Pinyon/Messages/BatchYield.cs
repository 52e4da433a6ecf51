namespace Pinyon.Messages;

/// <summary>Lets a loop over the items of a large request yield its thread after every 256 items.</summary>
/// <remarks>
/// One request can have 100,000 items, and the loop may run on the thread that reads the peer connection. Yielding lets
/// that thread read again and notice that the caller has cancelled or disconnected. The loop can then stop early.
/// </remarks>
internal static class BatchYield
{
    public const int ItemsPerYield = 256;

    /// <summary>
    /// Returns whether the loop should yield after processing the item at index <paramref name="index"/>.
    /// </summary>
    public static bool IsDueAfter(int index) => index % ItemsPerYield == ItemsPerYield - 1;

    /// <summary>Yields the thread to other queued work.</summary>
    /// <returns>True if the request has been cancelled.</returns>
    public static async ValueTask<bool> YieldAsync(CancellationToken cancellationToken)
    {
        await Task.Yield();
        return cancellationToken.IsCancellationRequested;
    }
}

using Pinyon.Messages;

namespace Pinyon.Requests;

/// <summary>Executes the requests of a client that may disconnect.</summary>
internal static class ClientBoundCalls
{
    /// <summary>
    /// Executes a batch. A disconnection ends only an operation with <see cref="OperationTraits.EndsWithClient"/>,
    /// because a client may disconnect right after its writes.
    /// </summary>
    public static ValueTask<ItemOutcome[]> ExecuteWhileConnectedAsync(
        this RequestRouter router, RoutedRequest call, CancellationToken disconnected) =>
        call.Operation.Has(OperationTraits.EndsWithClient)
            ? ExecuteUntilDisconnectedAsync(router, call, disconnected)
            : router.ExecuteBatchAsync(call, CancellationToken.None);

    private static async ValueTask<ItemOutcome[]> ExecuteUntilDisconnectedAsync(
        RequestRouter router, RoutedRequest call, CancellationToken disconnected)
    {
        try
        {
            return await router.ExecuteBatchAsync(call, disconnected);
        }
        catch (OperationCanceledException) when (disconnected.IsCancellationRequested)
        {
            return ItemOutcome.CreateGoneOutcomes(call.Items.Length);
        }
    }
}

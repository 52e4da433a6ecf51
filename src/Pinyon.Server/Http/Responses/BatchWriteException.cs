namespace Pinyon.Server.Http.Responses;

/// <summary>Thrown when a request that writes several keys fails for at least one of them.</summary>
/// <param name="totalCount">The total number of keys in the request.</param>
/// <param name="failed">The keys that failed, each with its error.</param>
internal sealed class BatchWriteException(int totalCount, IReadOnlyList<BatchSetResult> failed)
    : Exception($"{failed.Count} of {totalCount} keys failed. First error: {failed[0].Error!.Message}")
{
    public int TotalCount => totalCount;

    public IReadOnlyList<BatchSetResult> Failed => failed;
}

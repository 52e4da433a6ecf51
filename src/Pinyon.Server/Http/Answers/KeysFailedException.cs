namespace Pinyon.Server.Http.Answers;

/// <summary>Thrown when a request that writes several keys fails for at least one of them.</summary>
/// <param name="count">The total number of keys in the request.</param>
/// <param name="failed">The keys that failed, each with its error.</param>
internal sealed class KeysFailedException(int count, IReadOnlyList<BatchSetResult> failed)
    : Exception($"{failed.Count} of {count} keys failed. First error: {failed[0].Error!.Message}")
{
    public int Count => count;

    public IReadOnlyList<BatchSetResult> Failed => failed;
}

namespace Pinyon.Server.Http.Answers;

/// <summary>A request on many keys failed for some of them.</summary>
/// <param name="count">How many there were.</param>
/// <param name="failed">Those that failed, and why.</param>
internal sealed class KeysFailedException(int count, IReadOnlyList<BatchSetResult> failed)
    : Exception($"{failed.Count} of {count} keys failed, the first one: {failed[0].Error!.Message}")
{
    public int Count => count;

    public IReadOnlyList<BatchSetResult> Failed => failed;
}

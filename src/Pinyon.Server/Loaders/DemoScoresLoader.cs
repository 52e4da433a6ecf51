namespace Pinyon.Server.Loaders;

/// <summary>
/// The loader for the sample group that <c>--demo</c> adds. It returns the scores of three students, as in the
/// tutorials of GeeCache and its derivatives.
/// </summary>
internal static class DemoScoresLoader
{
    public const string GroupName = "scores";

    public static ValueTask<LoadResult> LoadAsync(
        CacheKey key, LoadContext context, CancellationToken cancellationToken)
    {
        ReadOnlySpan<byte> score = key.ToString() switch
        {
            "Tom" => "630"u8,
            "Jack" => "589"u8,
            "Sam" => "567"u8,
            _ => default,
        };
        return ValueTask.FromResult(score.IsEmpty ? LoadResult.NotFound : LoadResult.Found(score.ToArray()));
    }
}

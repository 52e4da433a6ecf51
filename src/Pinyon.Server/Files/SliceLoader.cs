using Pinyon.Server.Loaders;

namespace Pinyon.Server.Files;

/// <summary>The loader of a group's slices, which runs at the owner of each slice.</summary>
internal static class SliceLoader
{
    /// <summary>
    /// The result for a version that the origin no longer has. It is not cached, because one of the origin's servers
    /// may only be behind the others.
    /// </summary>
    private static readonly LoadResult Changed = LoadResult.NotFound with { IsCacheable = false };

    public static async ValueTask<LoadResult> LoadAsync(
        IOriginLoader loader, CacheKey name, LoadContext context, CancellationToken cancellationToken)
    {
        if (loader is not IFileOrigin origin) return Changed;

        var range = FileRange.FromSliceName(name);
        try
        {
            await using Stream? body = await origin.OpenAsync(range, cancellationToken).ConfigureAwait(false);
            if (body is null) return Changed;

            LoadResult? slice = await BodyReader
                .ReadAsync(body, range.Length, range.Length, context, cancellationToken).ConfigureAwait(false);
            return slice?.Bytes.Length == range.Length
                ? slice
                : LoadResult.Failed($"{BodyReader.EndedEarly}, or is longer than its Content-Range.");
        }
        catch (IOException exception)
        {
            return OriginException.ToResult(exception);
        }
    }
}

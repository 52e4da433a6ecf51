namespace Pinyon.Server.Files;

/// <summary>A client's read of a value that may be a file.</summary>
/// <param name="Key">The key to read.</param>
/// <param name="Range">The bytes that the client needs. No other slices are loaded.</param>
/// <param name="Load">Whether to load the key, and the slices of its file, if they are missing.</param>
internal sealed record ValueRead(CacheKey Key, ByteRange Range, bool Load)
{
    /// <summary>Returns false if the client's conditions exclude a value's bytes from the response.</summary>
    public Predicate<CacheEntryStream>? NeedsBytes { get; init; }

    /// <summary>
    /// Is cancelled when the client has closed its side of the connection. It has most likely left then, which only a
    /// later write would show, so nothing more is read ahead.
    /// </summary>
    public CancellationToken InputEnded { get; init; }
}

namespace Pinyon;

/// <summary>
/// The result that a loader returns for one key: a value, "not found" or a failure, with options for caching it.
/// </summary>
/// <example>
/// <code>
/// return LoadResult.Found(bytes) with { TimeToLive = TimeSpan.FromMinutes(5), Tags = ["users"] };
/// </code>
/// </example>
public sealed record LoadResult
{
    private LoadResult(LoadStatus status) => Status = status;

    /// <summary>
    /// The result for a key that does not exist at the origin. It is cached for
    /// <see cref="GroupOptions.NotFoundTimeToLive"/>, unless <see cref="TimeToLive"/> is set.
    /// </summary>
    public static LoadResult NotFound { get; } = new(LoadStatus.NotFound);

    /// <summary>
    /// The time after which the loaded entry expires, with no jitter applied. Null uses the group's default.
    /// </summary>
    public TimeSpan? TimeToLive { get; init; }

    /// <summary>The time without access after which the loaded entry expires. Null uses the group's default.</summary>
    public TimeSpan? TimeToIdle { get; init; }

    /// <summary>Application-defined flags, stored with the value and returned with it.</summary>
    public uint Flags { get; init; }

    /// <inheritdoc cref="CacheValue.ContentType"/>
    public string? ContentType { get; init; }

    /// <summary>
    /// Tags for removing related entries together. An entry can have up to 16 tags of 1 to 255 UTF-8 bytes each.
    /// </summary>
    public IReadOnlyList<string> Tags { get; init; } = [];

    /// <summary>
    /// Whether the result is stored in the cache. If false, the result is only returned to the waiting callers. The
    /// default is true.
    /// </summary>
    public bool IsCacheable { get; init; } = true;

    internal static LoadResult TimedOut { get; } = new(LoadStatus.TimedOut);

    internal LoadStatus Status { get; }

    internal ReadOnlyMemory<byte> Bytes { get; private init; }

    internal string Message { get; private init; } = "";

    /// <summary>
    /// Creates a successful result with a value of up to 64 MB. Do not modify <paramref name="bytes"/> afterwards.
    /// </summary>
    public static LoadResult Found(ReadOnlyMemory<byte> bytes) => new(LoadStatus.Found) { Bytes = bytes };

    /// <summary>
    /// Creates a failed result with an error message, which has the same effect as throwing from the loader.
    /// </summary>
    /// <exception cref="ArgumentNullException"><paramref name="message"/> is null.</exception>
    public static LoadResult Failed(string message)
    {
        ArgumentNullException.ThrowIfNull(message);
        return new LoadResult(LoadStatus.Failed) { Message = message };
    }
}

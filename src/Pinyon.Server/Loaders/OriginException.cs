using Pinyon.Values;

namespace Pinyon.Server.Loaders;

/// <summary>The failure of a request to an origin, where the caller expects a response instead of a result.</summary>
internal sealed class OriginException(LoadResult failure) : IOException
{
    public override string Message => failure.Status switch
    {
        LoadStatus.Busy => "Too many clients are reading uncached files. Raise the group's max-concurrent-loads.",
        LoadStatus.TimedOut => "The origin has been silent for the group's load-timeout.",
        _ => failure.Message,
    };

    private LoadResult Failure => failure;

    /// <summary>Returns the result of a load that an error of a request or of its body has ended.</summary>
    public static LoadResult ToResult(IOException error) =>
        (error as OriginException)?.Failure ?? LoadResult.Failed($"{BodyReader.EndedEarly}: {error.Message}");

    public CacheException ToCacheException() => failure.Status switch
    {
        LoadStatus.Busy => new(CacheFailure.Busy, Message),
        LoadStatus.TimedOut => new(CacheFailure.TimedOut, Message),
        _ => new(CacheFailure.LoadFailed, Message),
    };
}

namespace Pinyon.Server.Loaders;

/// <summary>Repeats a key's failure without asking the origin, until its <c>Retry-After</c> has passed.</summary>
/// <remarks>The table has a fixed size. A key that takes another key's place only ends that pause early.</remarks>
internal sealed class RetryPauseTable(TimeProvider time)
{
    /// <summary>The longest pause, so that a wrong header cannot make a key fail long after an outage.</summary>
    public static readonly TimeSpan MaxPause = TimeSpan.FromMinutes(1);

    private const int Capacity = 4_096;

    private readonly Lazy<Pause?[]> _pauses = new(() => new Pause?[Capacity]);

    /// <summary>Returns the failure that has paused the loads of a key, or null if the key may be loaded.</summary>
    public LoadResult? Find(CacheKey key)
    {
        Pause? pause = _pauses.IsValueCreated ? _pauses.Value[key.Hash % Capacity] : null;
        if (pause is null || pause.KeyHash != key.Hash) return null;
        return time.GetElapsedTime(pause.StartedAt) < pause.Duration ? pause.Failure : null;
    }

    /// <summary>Starts the pause that a failed response asks for, if any, and returns the failure.</summary>
    public LoadResult Record(CacheKey key, HttpResponseMessage response, LoadResult failure)
    {
        // A date is compared with the origin's own clock if possible.
        TimeSpan? requested = response.Headers.RetryAfter?.Delta
            ?? (response.Headers.RetryAfter?.Date - (response.Headers.Date ?? time.GetUtcNow()));
        if (requested is not { Ticks: > 0 } duration) return failure;

        _pauses.Value[key.Hash % Capacity] =
            new Pause(key.Hash, time.GetTimestamp(), duration < MaxPause ? duration : MaxPause, failure);
        return failure;
    }

    private sealed record Pause(ulong KeyHash, long StartedAt, TimeSpan Duration, LoadResult Failure);
}

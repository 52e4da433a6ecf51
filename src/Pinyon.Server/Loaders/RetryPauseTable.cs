namespace Pinyon.Server.Loaders;

/// <summary>
/// Repeats a failure without asking the origin: for one key until its <c>Retry-After</c> has passed, and for all keys
/// after repeated rate limits.
/// </summary>
/// <remarks>The table has a fixed size. A key that takes another key's place only ends that pause early.</remarks>
internal sealed class RetryPauseTable(TimeProvider time)
{
    /// <summary>The longest pause, so that a wrong header cannot make a key fail long after an outage.</summary>
    public static readonly TimeSpan MaxPause = TimeSpan.FromMinutes(1);

    private const int Capacity = 4_096;

    /// <summary>The number of keys whose rate limits, without another response in between, pause all keys.</summary>
    private const int MinLimitedKeys = 3;

    private static readonly TimeSpan MinPause = TimeSpan.FromSeconds(1);

    private readonly Lazy<Pause?[]> _pauses = new(() => new Pause?[Capacity]);

    // Concurrent loads may lose an update, which only delays the pause.
    private volatile LimitStreak? _limits;
    private volatile Pause? _originPause;

    /// <summary>Returns the failure that has paused the loads of a key, or null if the key may be loaded.</summary>
    public LoadResult? Find(CacheKey key)
    {
        Pause? pause = _pauses.IsValueCreated ? _pauses.Value[key.Hash % Capacity] : null;
        return GetFailure(_originPause) ?? (pause?.KeyHash == key.Hash ? GetFailure(pause) : null);
    }

    /// <summary>Starts the pauses that the last response of a load asks for, if any.</summary>
    public void Record(CacheKey key, HttpResponseMessage response, LoadResult result)
    {
        _limits = StatusRule.IsRateLimit(response) ? Extend(_limits, key) : null;
        if (!result.IsFailure) return;

        // A date is compared with the origin's own clock if possible.
        TimeSpan? requested = response.Headers.RetryAfter?.Delta
            ?? (response.Headers.RetryAfter?.Date - (response.Headers.Date ?? time.GetUtcNow()));
        if (requested is { Ticks: > 0 } duration) _pauses.Value[key.Hash % Capacity] = CreatePause(duration);
        if (_limits is not { Keys.Length: MinLimitedKeys } limits) return;

        // Without a requested time, a pause is as long as the limit has lasted, which doubles it each time.
        TimeSpan backoff = requested ?? time.GetElapsedTime(limits.StartedAt);
        _originPause = CreatePause(backoff > MinPause ? backoff : MinPause);

        Pause CreatePause(TimeSpan length) =>
            new(key.Hash, time.GetTimestamp(), length < MaxPause ? length : MaxPause, result);
    }

    private LimitStreak Extend(LimitStreak? streak, CacheKey key) => streak is null
        ? new LimitStreak(time.GetTimestamp(), [key.Hash])
        : streak with { Keys = [.. streak.Keys.Union([key.Hash]).Take(MinLimitedKeys)] };

    private LoadResult? GetFailure(Pause? pause) =>
        pause is not null && time.GetElapsedTime(pause.StartedAt) < pause.Duration ? pause.Failure : null;

    private sealed record Pause(ulong KeyHash, long StartedAt, TimeSpan Duration, LoadResult Failure);

    /// <summary>Consecutive rate limits: the timestamp of the first one, and the hashes of the first keys.</summary>
    private sealed record LimitStreak(long StartedAt, ulong[] Keys);
}

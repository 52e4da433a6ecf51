using System.Runtime.InteropServices;

namespace Pinyon.Loading;

/// <summary>
/// Tracks the failures of a group's origin. Decides how long a caller that has a stale value waits for a load, and
/// when background reloads may start. Keys are identified by their hashes.
/// </summary>
internal sealed class OriginHealth(MonotonicTime time, int maxConcurrentLoads)
{
    // Each key is judged by its own loads: it is failing from a failed or overdue load until its next successful load.
    // The stale value of a failing key is returned at once. A retry waits for as long as the key has been failing,
    // which doubles the delay each time.
    //
    // Other keys only affect when a load is overdue: near the caller's timeout if no key hangs, after twice the usual
    // duration if some keys hang, and at once if all keys hang.

    /// <summary>The number of keys with their own backoff. Further keys share one until a load succeeds.</summary>
    public const int MaxFailingKeys = 4_096;

    /// <summary>The duration from which a failed load counts as hanging.</summary>
    public static readonly TimeSpan SlowFailure = TimeSpan.FromSeconds(1);

    /// <summary>How long a failure counts if no other load of its key follows it.</summary>
    public static readonly TimeSpan FailureLifetime = TimeSpan.FromMinutes(1);

    /// <summary>How many keys must hang, without a success in between, before all keys are assumed to hang.</summary>
    private const int MaxHangsInARow = 16;

    /// <summary>The share of a timeout to spend on waiting. The rest lets a busy node reply in time.</summary>
    private const double MaxWaitShare = 0.8;

    private static readonly TimeSpan MinWait = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan MinRetryDelay = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MaxRetryDelay = TimeSpan.FromSeconds(10);

    private readonly OrderedLock _lock = new();
    private readonly Dictionary<ulong, Backoff> _failingKeys = [];
    private readonly HashSet<ulong> _hangingKeys = [];
    private readonly LoadDurationWindow _successes = new();
    private Backoff? _sharedBackoff;
    private int _hangsInARow;
    private (TimeSpan Duration, TimeSpan EndedAt)? _slowLoad;

    /// <summary>The number of keys whose last load failed or is overdue. It is read without the lock.</summary>
    public int FailingKeyCount => _failingKeys.Count;

    /// <summary>Counts the failing keys, except for those whose callers are still waiting for a slow load.</summary>
    public int CountFailedKeys()
    {
        using (_lock.Enter()) return _failingKeys.Values.Count(static backoff => !backoff.IsAwaited);
    }

    /// <summary>
    /// Returns the duration of the latest load that has succeeded only after it was overdue. Returns null if there was
    /// none within <see cref="FailureLifetime"/>, or if nine in ten recent loads were quick.
    /// </summary>
    public TimeSpan? FindSlowLoad()
    {
        using (_lock.Enter()) return _successes.Percentile90 >= SlowFailure ? _slowLoad?.Duration : null;
    }

    /// <summary>Returns whether the key's stale value is returned without waiting for a load.</summary>
    public bool IsFailing(ulong key)
    {
        using (_lock.Enter())
        {
            return FindLocked(key) is not null || _hangsInARow >= Math.Min(MaxHangsInARow, maxConcurrentLoads);
        }
    }

    /// <summary>Returns whether a load that began after an entry got its version has failed or timed out.</summary>
    public bool HasLoadFailedSince(ulong key, ulong version)
    {
        using (_lock.Enter()) return _failingKeys.GetValueOrDefault(key).FailedVersion > version;
    }

    /// <summary>Returns the time after which a load is overdue for a caller that has a stale value.</summary>
    public TimeSpan GetStaleTimeout(TimeSpan timeout)
    {
        using (_lock.Enter())
        {
            TimeSpan longest = MaxWaitShare * timeout;
            TimeSpan brief = MinWait + (2 * _successes.Percentile90);
            return _hangingKeys.Count > 0 && brief < longest ? brief : longest;
        }
    }

    /// <summary>Returns whether the key's backoff, if it has one, allows a background reload.</summary>
    public bool AllowsReload(ulong key)
    {
        using (_lock.Enter()) return FindLocked(key) is not { } backoff || time.PreciseNow >= backoff.RetryAt;
    }

    /// <summary>Records that a load has failed or is overdue. One load may be reported several times.</summary>
    /// <param name="key">The hash of the key.</param>
    /// <param name="isSlow">Whether the load hangs, or has failed only after a long time.</param>
    /// <param name="isAwaited">Whether the load is overdue, but its caller goes on waiting for it.</param>
    /// <param name="failedVersion">The version of the load if it has ended, or 0 if it is only overdue.</param>
    public void RecordFailure(ulong key, bool isSlow, bool isAwaited = false, ulong failedVersion = 0)
    {
        using (_lock.Enter())
        {
            TimeSpan now = time.PreciseNow;
            Backoff? previous = FindLocked(key);
            var backoff = new Backoff(previous?.Since ?? now, now, isAwaited && previous is not { IsAwaited: false })
            {
                FailedVersion = Math.Max(failedVersion, _failingKeys.GetValueOrDefault(key).FailedVersion),
            };
            if (_failingKeys.Count == MaxFailingKeys && !_failingKeys.ContainsKey(key))
            {
                _sharedBackoff = backoff;
                return;
            }

            _failingKeys[key] = backoff;
            if (isSlow && _hangingKeys.Add(key)) _hangsInARow++;
        }
    }

    public void RecordSuccess(ulong key, TimeSpan duration)
    {
        using (_lock.Enter())
        {
            if (duration >= SlowFailure && _hangingKeys.Contains(key)) _slowLoad = (duration, time.PreciseNow);
            RemoveLocked(key);
            _successes.Add(duration);
            _hangsInARow = 0;
        }
    }

    /// <summary>Forgets the failures that are older than <see cref="FailureLifetime"/>.</summary>
    public void Tick()
    {
        using (_lock.Enter())
        {
            TimeSpan oldest = time.PreciseNow - FailureLifetime;
            foreach ((ulong key, Backoff backoff) in _failingKeys)
            {
                if (backoff.LastFailure < oldest) RemoveLocked(key);
            }

            if (_slowLoad?.EndedAt < oldest) _slowLoad = null;
            _hangsInARow = Math.Min(_hangsInARow, _hangingKeys.Count);
        }
    }

    private Backoff? FindLocked(ulong key) => _failingKeys.TryGetValue(key, out Backoff own) ? own : _sharedBackoff;

    private void RemoveLocked(ulong key)
    {
        _failingKeys.Remove(key);
        _hangingKeys.Remove(key);
        _sharedBackoff = null;
    }

    /// <summary>
    /// The monotonic times of the first and the last of consecutive failures, and whether all of them were overdue
    /// loads that their callers still await.
    /// </summary>
    [StructLayout(LayoutKind.Auto)]
    private readonly record struct Backoff(TimeSpan Since, TimeSpan LastFailure, bool IsAwaited)
    {
        /// <summary>The highest version of the key's loads that have ended with a failure.</summary>
        public ulong FailedVersion { get; init; }

        public TimeSpan RetryAt => LastFailure
            + TimeSpan.FromTicks(Math.Clamp((LastFailure - Since).Ticks, MinRetryDelay.Ticks, MaxRetryDelay.Ticks));
    }
}

using System.Runtime.InteropServices;
using Pinyon.Timing;

namespace Pinyon.Loading;

/// <summary>
/// Tracks the failures of a group's origin. Decides which stale values are returned without waiting for a load, and
/// when their background reloads may start. Keys are identified by their hashes.
/// </summary>
internal sealed class OriginHealth(MonotonicTime time)
{
    // A key is failing from a failed load until its next successful load. The whole origin is down, which makes every
    // key count as failing, from a slow failure or from failures of two keys in a row until any load succeeds. Repeated
    // failures of one key say nothing about the others, so a broken key does not keep the rest stale.
    //
    // A retry waits for as long as its key has been failing, which doubles the delay each time.

    /// <summary>The number of keys with their own backoff. Further keys share one while the origin is down.</summary>
    public const int MaxFailingKeys = 4_096;

    /// <summary>The duration from which a failure is too slow to let the callers of other keys wait for it.</summary>
    public static readonly TimeSpan SlowFailure = TimeSpan.FromSeconds(1);

    /// <summary>How long a failure counts if no other load follows it.</summary>
    public static readonly TimeSpan FailureLifetime = TimeSpan.FromMinutes(1);

    /// <summary>How long a caller with a stale value waits for a load while <see cref="MayHang"/> is true.</summary>
    public static readonly TimeSpan BriefWait = TimeSpan.FromMilliseconds(250);

    private static readonly TimeSpan HangLifetime = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan MinRetryDelay = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MaxRetryDelay = TimeSpan.FromSeconds(10);

    private readonly Lock _lock = new();
    private readonly Dictionary<ulong, Backoff> _keys = [];

    // The failures of all keys since the last successful load, or null if there are none.
    private Backoff? _origin;
    private bool _isDown;
    private TimeSpan _mayHangUntil;

    /// <summary>Whether a further key has just begun to hang, even if the loads of other keys succeed.</summary>
    public bool MayHang
    {
        get
        {
            lock (_lock) return time.PreciseNow < _mayHangUntil;
        }
    }

    public bool HasLastLoadFailed
    {
        get
        {
            lock (_lock) return _origin is not null;
        }
    }

    public bool IsFailing(ulong key)
    {
        lock (_lock) return _isDown || _keys.ContainsKey(key);
    }

    /// <summary>Returns whether the key's backoff, if it has one, allows a background reload.</summary>
    public bool AllowsReload(ulong key)
    {
        lock (_lock)
        {
            if (_keys.TryGetValue(key, out Backoff backoff)) return time.PreciseNow >= backoff.RetryAt;
            bool sharesBackoff = _isDown && _keys.Count == MaxFailingKeys;
            return !sharesBackoff || time.PreciseNow >= _origin?.RetryAt;
        }
    }

    /// <summary>Records that a load has failed or is overdue. One load may be reported several times.</summary>
    public void RecordFailure(ulong key, bool isSlow)
    {
        lock (_lock)
        {
            TimeSpan now = time.PreciseNow;
            bool isKnown = _keys.TryGetValue(key, out Backoff previous);
            if (!isKnown && (isSlow || _origin is not null)) _isDown = true;
            if (!isKnown && isSlow) _mayHangUntil = now + HangLifetime;
            if (isKnown || _keys.Count < MaxFailingKeys) _keys[key] = new Backoff(isKnown ? previous.Since : now, now);
            _origin = new Backoff(_origin?.Since ?? now, now);
        }
    }

    public void RecordSuccess(ulong key)
    {
        lock (_lock)
        {
            _keys.Remove(key);
            _origin = null;
            _isDown = false;
        }
    }

    /// <summary>Forgets the failures that are older than <see cref="FailureLifetime"/>.</summary>
    public void Tick()
    {
        lock (_lock)
        {
            TimeSpan oldest = time.PreciseNow - FailureLifetime;
            foreach ((ulong key, Backoff backoff) in _keys)
            {
                if (backoff.LastFailure < oldest) _keys.Remove(key);
            }

            if (_origin?.LastFailure < oldest)
            {
                _origin = null;
                _isDown = false;
            }
        }
    }

    /// <summary>The monotonic times of the first and the last of consecutive failures.</summary>
    [StructLayout(LayoutKind.Auto)]
    private readonly record struct Backoff(TimeSpan Since, TimeSpan LastFailure)
    {
        public TimeSpan RetryAt => LastFailure
            + TimeSpan.FromTicks(Math.Clamp((LastFailure - Since).Ticks, MinRetryDelay.Ticks, MaxRetryDelay.Ticks));
    }
}

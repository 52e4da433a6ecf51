using ZiggyCreatures.Caching.Fusion.Backplane;

namespace Pinyon.FusionCache;

/// <summary>
/// Sends FusionCache backplane notifications, and retries "entry set" notifications every second until all members have
/// received them.
/// </summary>
/// <remarks>
/// The auto-recovery of FusionCache 2.9.0 retries removals, but drops an "entry set" notification if it finds the entry
/// in the distributed cache. Removing by tag and clearing the cache are also sent as "entry set" notifications.
/// </remarks>
internal sealed class NotificationRetryQueue : IDisposable
{
    /// <summary>
    /// The maximum memory for notifications that await a retry, in bytes: about 12,000 notifications with 100-character
    /// keys. When the limit is reached, new notifications are sent only once.
    /// </summary>
    public const int MaxBytes = 4 << 20;

    private const int OverheadBytesPerMessage = 128;

    /// <summary>
    /// The number of failed sends after which a retry round stops. The next round continues with the remaining
    /// notifications.
    /// </summary>
    private const int MaxFailuresPerRound = 100;

    private const ConfigureAwaitOptions IgnoreErrors =
        ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext;

    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private readonly Dictionary<string, BackplaneMessage> _pending = [];
    private readonly Func<BackplaneMessage, CancellationToken, Task> _send;
    private readonly ITimer _timer;
    private int _bytes;
    private int _cursor;
    private bool _isRetrying;

    public NotificationRetryQueue(Func<BackplaneMessage, CancellationToken, Task> send, TimeProvider time)
    {
        _send = send;
        _timer = time.CreateTimer(
            static queue => _ = ((NotificationRetryQueue)queue!).RetryPendingAsync(),
            this,
            RetryInterval,
            RetryInterval);
    }

    public Task SendAsync(BackplaneMessage message, CancellationToken cancellationToken)
    {
        // Queue the notification for retry before sending it, so that a newer notification that arrives during the send
        // can remove it from the queue.
        lock (_lock)
        {
            DropOlder(message);
            bool shouldRetry =
                message.Action is BackplaneMessageAction.EntrySet && _bytes + EstimateBytes(message) <= MaxBytes;
            if (shouldRetry && _pending.TryAdd(message.CacheKey!, message)) _bytes += EstimateBytes(message);
        }

        return SendOnceAsync(message, cancellationToken);
    }

    /// <summary>
    /// Cancels the retry of any notification for the same key that is older than <paramref name="message"/>. Delivering
    /// the older notification later could undo a clear.
    /// </summary>
    public void DropOlder(BackplaneMessage message) => Drop(message.CacheKey!, message.Timestamp - 1);

    public void Dispose() => _timer.Dispose();

    private static int EstimateBytes(BackplaneMessage message) =>
        OverheadBytesPerMessage + (sizeof(char) * message.CacheKey!.Length);

    private async Task SendOnceAsync(BackplaneMessage message, CancellationToken cancellationToken)
    {
        try
        {
            await _send(message, cancellationToken);
            Drop(message.CacheKey!, message.Timestamp);
        }
        catch (CacheException exception) when (exception.Failure is CacheFailure.TooLarge)
        {
            Drop(message.CacheKey!, message.Timestamp);
            throw;
        }
    }

    private async Task RetryPendingAsync()
    {
        if (Interlocked.Exchange(ref _isRetrying, true)) return;
        try
        {
            string[] keys;
            lock (_lock) keys = [.. _pending.Keys];

            // While one member is down, every send fails although the other members receive the notification. Each
            // round therefore resumes where the previous round stopped, so that all notifications get their turn.
            for (int i = 0, failed = 0; i < keys.Length && failed < MaxFailuresPerRound; i++)
            {
                _cursor = (_cursor + 1) % keys.Length;
                if (Find(keys[_cursor]) is not { } message) continue;
                Task sent = SendOnceAsync(message, CancellationToken.None);
                // Ignore errors from the retry, because FusionCache has already logged the first failure.
                await sent.ConfigureAwait(IgnoreErrors);
                if (!sent.IsCompletedSuccessfully) failed++;
            }
        }
        finally
        {
            Volatile.Write(ref _isRetrying, false);
        }
    }

    private BackplaneMessage? Find(string key)
    {
        lock (_lock) return _pending.GetValueOrDefault(key);
    }

    private void Drop(string key, long upToTimestamp)
    {
        lock (_lock)
        {
            if (Find(key) is not { } pending || pending.Timestamp > upToTimestamp) return;
            _pending.Remove(key);
            _bytes -= EstimateBytes(pending);
        }
    }
}

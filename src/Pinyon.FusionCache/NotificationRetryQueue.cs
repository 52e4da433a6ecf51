using ZiggyCreatures.Caching.Fusion.Backplane;

namespace Pinyon.FusionCache;

/// <summary>
/// Sends FusionCache backplane notifications, and retries "entry set" notifications every second until all members have
/// received them.
/// </summary>
/// <remarks>
/// FusionCache 2.9.0 retries failed "remove" notifications itself. It does not retry an "entry set" notification if the
/// entry is in the distributed cache, so a member that missed the notification would keep its stale value. This also
/// affects removing by tag and clearing the cache, which FusionCache sends as "entry set" notifications.
/// </remarks>
internal sealed class NotificationRetryQueue : IDisposable
{
    /// <summary>
    /// The maximum memory for notifications that await a retry, in bytes: about 12,000 notifications with 100-character
    /// keys. When the limit is reached, new notifications go to the <see cref="OverflowSender"/>.
    /// </summary>
    public const int MaxBytes = 4 << 20;

    public const ConfigureAwaitOptions IgnoreErrors =
        ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext;

    private const int OverheadBytesPerMessage = 128;

    /// <summary>
    /// The number of failed sends after which a retry round stops. The next round continues with the remaining
    /// notifications.
    /// </summary>
    private const int MaxFailuresPerRound = 100;

    public static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(1);

    private readonly OrderedLock _lock = new();
    private readonly Dictionary<string, BackplaneMessage> _pending = [];
    private readonly Func<BackplaneMessage, CancellationToken, Task> _send;
    private readonly Func<BackplaneMessage, Task> _sendOverflow;
    private readonly ITimer _timer;
    private int _bytes;
    private int _cursor;
    private bool _isRetrying;

    public NotificationRetryQueue(
        Func<BackplaneMessage, CancellationToken, Task> send,
        Func<BackplaneMessage, Task> sendOverflow,
        TimeProvider time)
    {
        _send = send;
        _sendOverflow = sendOverflow;
        _timer = time.CreateTimer(
            static queue => _ = ((NotificationRetryQueue)queue!).RetryPendingAsync(),
            this,
            RetryInterval,
            RetryInterval);
    }

    public Task SendAsync(BackplaneMessage message, CancellationToken cancellationToken)
    {
        // Queue the notification for retry before sending it, not after the send has failed. A newer notification for
        // the same key may arrive during the send, and it can cancel the retry only if this notification is already
        // queued.
        bool overflows;
        using (_lock.Enter())
        {
            DropOlder(message);
            bool isSet = message.Action is BackplaneMessageAction.EntrySet;
            overflows = isSet && _bytes + EstimateBytes(message) > MaxBytes;
            if (isSet && !overflows && _pending.TryAdd(message.CacheKey!, message)) _bytes += EstimateBytes(message);
        }

        return overflows ? _sendOverflow(message) : SendOnceAsync(message, cancellationToken);
    }

    /// <summary>
    /// Cancels the pending retry of any notification for the same key that is older than <paramref name="message"/>. If
    /// the older notification arrived after the newer one, it could undo the newer one's effect, such as clearing the
    /// cache.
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
            using (_lock.Enter()) keys = [.. _pending.Keys];

            // Retry the pending notifications, continuing from where the previous round stopped. While one member is
            // down, every send counts as failed, although the other members receive it. A round stops after
            // MaxFailuresPerRound failures, so if it always started at the beginning, the later notifications would
            // never be retried.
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
        using (_lock.Enter()) return _pending.GetValueOrDefault(key);
    }

    private void Drop(string key, long upToTimestamp)
    {
        using (_lock.Enter())
        {
            if (Find(key) is not { } pending || pending.Timestamp > upToTimestamp) return;
            _pending.Remove(key);
            _bytes -= EstimateBytes(pending);
        }
    }
}

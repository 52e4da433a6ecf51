using Pinyon.PubSub;
using ZiggyCreatures.Caching.Fusion;
using ZiggyCreatures.Caching.Fusion.Backplane;

namespace Pinyon.FusionCache;

/// <summary>
/// A FusionCache backplane that broadcasts one cache's notifications directly to all members of the Pinyon cluster.
/// </summary>
/// <remarks>
/// Publishing throws if any member may have missed the notification, so that FusionCache's auto-recovery sends it
/// again.
/// </remarks>
/// <param name="channels">The node's publish/subscribe service.</param>
/// <param name="prefix">The prefix of the channel's name.</param>
/// <param name="clearKey">The key of the notification with which FusionCache expires all entries.</param>
/// <param name="timeout">The timeout of a synchronous call.</param>
/// <param name="time">The clock for retries.</param>
internal sealed class ClusterBackplane(
    PubSubService channels, string prefix, string clearKey, TimeSpan timeout, TimeProvider time)
    : IFusionCacheBackplane, IDisposable
{
    private readonly OrderedLock _lock = new();
    private NotificationRetryQueue? _retryQueue;
    private OverflowSender? _overflow;
    private IDisposable? _subscription;
    private long _latestClear;

    public void Subscribe(BackplaneSubscriptionOptions options)
    {
        Listen(options);
        options.ConnectHandler?.Invoke(new BackplaneConnectionInfo(isReconnection: false));
    }

    public ValueTask SubscribeAsync(BackplaneSubscriptionOptions options)
    {
        using var scope = CallerContext.Leave();
        Listen(options);
        return options.ConnectHandlerAsync?.Invoke(new BackplaneConnectionInfo(isReconnection: false)) ?? default;
    }

    public void Unsubscribe() => Dispose();

    public ValueTask UnsubscribeAsync()
    {
        Dispose();
        return default;
    }

    public ValueTask PublishAsync(
        BackplaneMessage message, FusionCacheEntryOptions options, CancellationToken token = default)
    {
        using var scope = CallerContext.Leave();
        return new(SendAsync(message, token));
    }

    public void Publish(BackplaneMessage message, FusionCacheEntryOptions options, CancellationToken token = default) =>
        BlockingCall.Run(linkedToken => SendAsync(message, linkedToken), timeout, token);

    public void Dispose()
    {
        _subscription?.Dispose();
        _retryQueue?.Dispose();
        _overflow?.Dispose();
    }

    private Task SendAsync(BackplaneMessage message, CancellationToken token) => _retryQueue?.SendAsync(message, token)
        ?? throw new InvalidOperationException("The backplane must be subscribed before it can publish.");

    private void Listen(BackplaneSubscriptionOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        Unsubscribe();
        CacheKey channel = prefix + options.ChannelName;
        _overflow = new OverflowSender(channels, channel, CreateClear, time);
        _retryQueue = new NotificationRetryQueue(
            (message, token) => channels.PublishAsync(channel, BackplaneMessage.ToByteArray(message), token),
            _overflow.SendAsync,
            time);
        _subscription = channels.Subscribe(channel, async bytes =>
        {
            var message = BackplaneMessage.FromByteArray(bytes.ToArray());
            if (message.CacheKey == clearKey && !TryRecordClear(message.Timestamp)) return;
            _retryQueue.DropOlder(message);
            if (options.IncomingMessageHandlerAsync is { } handler) await handler(message);
            else options.IncomingMessageHandler?.Invoke(message);
        });

        // A new message has the current time of FusionCache's own clock.
        BackplaneMessage CreateClear() => new()
        {
            SourceId = options.CacheInstanceId,
            Action = BackplaneMessageAction.EntrySet,
            CacheKey = clearKey,
        };
    }

    // Returns false for a clear that is older than a received one. FusionCache would let it undo the later clear.
    private bool TryRecordClear(long timestamp)
    {
        using (_lock.Enter())
        {
            if (timestamp < _latestClear) return false;
            _latestClear = timestamp;
            return true;
        }
    }
}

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
internal sealed class ClusterBackplane(PubSubService channels, string prefix, TimeSpan timeout, TimeProvider time)
    : IFusionCacheBackplane, IDisposable
{
    private NotificationRetryQueue? _retryQueue;
    private IDisposable? _subscription;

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
    }

    private Task SendAsync(BackplaneMessage message, CancellationToken token) => _retryQueue?.SendAsync(message, token)
        ?? throw new InvalidOperationException("The backplane must be subscribed before it can publish.");

    private void Listen(BackplaneSubscriptionOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        Unsubscribe();
        CacheKey channel = prefix + options.ChannelName;
        _retryQueue = new NotificationRetryQueue(
            (message, token) => channels.PublishAsync(channel, BackplaneMessage.ToByteArray(message), token), time);
        _subscription = channels.Subscribe(channel, async bytes =>
        {
            var message = BackplaneMessage.FromByteArray(bytes.ToArray());
            _retryQueue.DropOlder(message);
            if (options.IncomingMessageHandlerAsync is { } handler) await handler(message);
            else options.IncomingMessageHandler?.Invoke(message);
        });
    }
}

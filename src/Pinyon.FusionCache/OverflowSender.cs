using Pinyon.PubSub;
using ZiggyCreatures.Caching.Fusion.Backplane;

namespace Pinyon.FusionCache;

/// <summary>
/// Sends the notifications that do not fit into the <see cref="NotificationRetryQueue"/>. A member that misses any of
/// them later receives one notification that expires all entries.
/// </summary>
/// <remarks>
/// The other members must not receive that notification. They would otherwise lose their entries again and again while
/// one member is unresponsive.
/// </remarks>
internal sealed class OverflowSender : IDisposable
{
    private readonly OrderedLock _lock = new();
    private readonly HashSet<string> _staleMembers = [];
    private readonly PubSubService _channels;
    private readonly CacheKey _channel;
    private readonly Func<BackplaneMessage> _createClear;
    private readonly ITimer _timer;

    /// <summary>Whether a notification has reached no member, so that all clients have missed it too.</summary>
    private bool _areAllStale;

    private bool _isClearing;

    /// <param name="channels">The node's publish/subscribe service.</param>
    /// <param name="channel">The channel of the cache's notifications.</param>
    /// <param name="createClear">Creates the notification that expires all entries up to the current time.</param>
    /// <param name="time">The clock for the retries.</param>
    public OverflowSender(
        PubSubService channels, CacheKey channel, Func<BackplaneMessage> createClear, TimeProvider time)
    {
        _channels = channels;
        _channel = channel;
        _createClear = createClear;
        _timer = time.CreateTimer(
            static sender => _ = ((OverflowSender)sender!).ClearStaleMembersAsync(),
            this,
            NotificationRetryQueue.RetryInterval,
            NotificationRetryQueue.RetryInterval);
    }

    /// <summary>Sends a notification once. It cannot be canceled, because its outcome must be known.</summary>
    public async Task SendAsync(BackplaneMessage message)
    {
        List<string> missedBy = [];
        try
        {
            await _channels.PublishAsync(
                _channel, BackplaneMessage.ToByteArray(message), missedBy, CancellationToken.None);
        }
        catch (CacheException exception) when (exception.Failure is not CacheFailure.TooLarge)
        {
            using (_lock.Enter())
            {
                _staleMembers.UnionWith(missedBy);
                _areAllStale |= missedBy.Count == 0;
            }

            throw;
        }
    }

    public void Dispose() => _timer.Dispose();

    private async Task ClearStaleMembersAsync()
    {
        string[] members;
        bool areAllStale;
        using (_lock.Enter())
        {
            if (_isClearing) return;
            _isClearing = true;

            // A failure from now on marks its members again, because this round's clear may be too early for it.
            members = [.. _staleMembers];
            areAllStale = _areAllStale;
            _staleMembers.Clear();
            _areAllStale = false;
        }

        Task sends = areAllStale ? SendAsync(_createClear()) : Task.WhenAll(members.Select(ClearAsync));

        // Ignore errors, because a failed send has marked its members for the next round.
        await sends.ConfigureAwait(NotificationRetryQueue.IgnoreErrors);
        using (_lock.Enter()) _isClearing = false;
    }

    private async Task ClearAsync(string member)
    {
        if (await _channels.SendAsync(member, _channel, BackplaneMessage.ToByteArray(_createClear())) is null) return;
        using (_lock.Enter()) _staleMembers.Add(member);
    }
}

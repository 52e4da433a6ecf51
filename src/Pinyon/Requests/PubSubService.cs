using System.Collections.Immutable;
using Pinyon.Cluster;
using Pinyon.Messages;

namespace Pinyon.Requests;

/// <summary>
/// Publish/subscribe for small messages: delivers each message to the subscribers of a channel on all members,
/// including lite members.
/// </summary>
/// <remarks>
/// Messages are not queued or retried, and concurrent messages are not ordered. A member replies after its subscribers
/// have finished, so the publisher knows which members missed a message.
/// </remarks>
internal sealed class PubSubService(ViewPublisher views, TimeSpan timeout, NodeContext node)
{
    /// <summary>
    /// The maximum combined size of a message and its channel name, in bytes. It equals the size limit of a request on
    /// the TCP connection between two members.
    /// </summary>
    public const int MaxMessageBytes = 64 << 10;

    /// <summary>The maximum number of messages from other members that local subscribers handle concurrently.</summary>
    public const int MaxConcurrentMessages = 1_024;

    private ImmutableArray<Subscription> _subscriptions = [];
    private int _activeMessages;

    /// <summary>
    /// Subscribes <paramref name="handler"/> to all messages on <paramref name="channel"/>, including those that this
    /// node publishes. Dispose the result to unsubscribe.
    /// </summary>
    public IDisposable Subscribe(CacheKey channel, Func<ReadOnlyMemory<byte>, Task> handler)
    {
        var subscription = new Subscription(this, channel, handler);
        ImmutableInterlocked.Update(ref _subscriptions, all => all.Add(subscription));
        return subscription;
    }

    /// <summary>
    /// Sends a message to the channel's subscribers on all members, and completes when all subscribers have handled it.
    /// </summary>
    /// <exception cref="CacheException">
    /// The message is too large, or some members may have missed it. The exception lists those members.
    /// </exception>
    public async Task PublishAsync(CacheKey channel, ReadOnlyMemory<byte> message, CancellationToken cancellationToken)
    {
        var item = new PeerItem(channel, message);
        if (IsTooLarge(item))
        {
            throw new CacheException(
                CacheFailure.TooLarge, $"A message and its channel name must not exceed {MaxMessageBytes} bytes.");
        }

        await node.StartGate.WaitAsync(cancellationToken);
        ClusterView view = views.Current;
        var header = new PeerHeader(view.RingChecksum, node.Clock.Now, IsFinal: false, NotAfter: 0);
        var request = new PeerRequest(PeerOperation.Publish, PinyonNodeOptions.DefaultGroup, header, [item]);
        Task<CacheException?[]> remoteSends = Task.WhenAll(
            view.Links.Select(link => SendAsync(link, request, cancellationToken)));
        await Task.WhenAll(remoteSends, NotifySubscribersAsync(item));
        Broadcaster.ThrowIfAnyFailed([.. view.Links.Zip(await remoteSends)
            .Where(sent => sent.Second is not null)
            .Select(sent => new Broadcaster.MemberFailure(sent.First, sent.Second!))]);
    }

    /// <summary>
    /// Passes a message from another member to this node's subscribers, and returns the status for the reply to that
    /// member.
    /// </summary>
    public async ValueTask<PeerResult> ReceiveAsync(PeerItem item)
    {
        if (IsTooLarge(item)) return new PeerResult(PeerStatus.TooLarge);
        if (!GetSubscribers(item.Key).Any()) return new PeerResult(PeerStatus.NotFound);
        try
        {
            if (Interlocked.Increment(ref _activeMessages) > MaxConcurrentMessages)
            {
                return new PeerResult(PeerStatus.Busy);
            }

            // Switch threads before calling the subscribers. A subscriber may block, which would stall the loop that
            // reads the sending member's connection.
            await Task.Yield();
            await NotifySubscribersAsync(item);
            return new PeerResult(PeerStatus.Found);
        }
        finally
        {
            Interlocked.Decrement(ref _activeMessages);
        }
    }

    private static bool IsTooLarge(in PeerItem item) =>
        item.Stream is not null || item.Key.Bytes.Length + item.Length > MaxMessageBytes;

    private IEnumerable<Subscription> GetSubscribers(CacheKey channel) =>
        _subscriptions.Where(subscription => subscription.Channel == channel);

    private Task NotifySubscribersAsync(PeerItem item) =>
        Task.WhenAll(GetSubscribers(item.Key).Select(async subscription => await subscription.Handler(item.Value)));

    /// <summary>Sends a published message to one member.</summary>
    /// <returns>The error if the member may have missed the message; otherwise null.</returns>
    private async Task<CacheException?> SendAsync(
        MemberLink link, PeerRequest request, CancellationToken cancellationToken)
    {
        try
        {
            // If the member's process is known to have exited, ping it first. The member may have restarted since, with
            // new subscribers, and sending fails immediately until a ping has found it reachable.
            if (link.HasExited) await link.ProbeAsync().WaitAsync(cancellationToken);
            using PeerReply reply = await link.SendAsync(request, timeout, cancellationToken);
            return reply.Results[0].Status is PeerStatus.Busy
                ? new CacheException(
                    CacheFailure.Busy, $"The subscribers are busy with {MaxConcurrentMessages} messages.")
                : FailureMapper
                    .ResolveStatus(FailureMapper.ToOutcome(reply.Results[0], request.Operation, request.Items[0]))
                    .Error;
        }
        catch (PeerException exception)
        {
            return link.HasExited ? null : FailureMapper.ToException(exception, request.Operation, request.Items[0]);
        }
    }

    private sealed class Subscription(PubSubService owner, CacheKey channel, Func<ReadOnlyMemory<byte>, Task> handler)
        : IDisposable
    {
        public CacheKey Channel => channel;

        public Func<ReadOnlyMemory<byte>, Task> Handler => handler;

        public void Dispose() => ImmutableInterlocked.Update(ref owner._subscriptions, all => all.Remove(this));
    }
}

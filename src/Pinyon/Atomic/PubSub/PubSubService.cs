using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using Pinyon.Invalidation;
using Pinyon.Messages;
using Pinyon.Requests;
using Pinyon.Views;

namespace Pinyon.PubSub;

/// <summary>
/// Publish/subscribe: delivers each message to the subscribers of a channel on all members.
/// </summary>
/// <remarks>
/// <para>
/// Every message is sent to every member, and a member knows only its own subscriptions. A subscription therefore
/// takes effect without any request. Messages are never retried.
/// </para>
/// <para>
/// The messages of clients reach each member in order, through a <see cref="LinkQueue"/>. The messages of internal
/// channels bypass that queue and are not ordered, because a member replies only after its handlers have finished.
/// </para>
/// </remarks>
internal sealed class PubSubService(ViewPublisher views, TimeSpan timeout, MemoryPlan memory, NodeContext node)
{
    /// <summary>The maximum size of a client's message, in bytes.</summary>
    public const int MaxPayloadBytes = 8 << 20;

    /// <summary>The maximum length of the name of a client's channel, in bytes.</summary>
    public const int MaxChannelLength = 4 << 10;

    /// <summary>
    /// The maximum combined size of an internal message and its channel name, in bytes. The largest Lua script fits.
    /// </summary>
    public const int MaxMessageBytes = 260 << 10;

    /// <summary>The maximum number of internal messages from other members that are handled concurrently.</summary>
    public const int MaxConcurrentMessages = 1_024;

    private readonly ConditionalWeakTable<MemberLink, LinkQueue> _queues = [];

    /// <summary>For each member, the clock of the newest request with client messages that it has sent.</summary>
    private readonly ConditionalWeakTable<MemberLink, SenderOrder> _senders = [];
    private ImmutableArray<Subscription> _subscriptions = [];
    private int _activeMessages;
    private long _undeliveredMessages;

    /// <summary>The subscriptions of this node's clients.</summary>
    public SubscriptionTable Subscriptions { get; } = new();

    /// <summary>Lists and counts the subscriptions of the clients of all members.</summary>
    public SubscriptionCollector Collector => field ??= new(Subscriptions, views, timeout, memory.QueueBytes, node);

    /// <summary>
    /// How often a client message was not passed to a member, because the member was down or its queue was full. A
    /// failed request counts once.
    /// </summary>
    public long UndeliveredMessages => Interlocked.Read(ref _undeliveredMessages);

    /// <summary>
    /// Delivers a message to the subscribed clients of all reachable members. Messages arrive in the order of the
    /// calls, even if the caller does not await each one. The caller must limit the messages that it has in flight.
    /// </summary>
    /// <returns>The number of subscriptions that have received the message. The task never fails.</returns>
    public async ValueTask<long> PublishAsync(ChannelMessage message)
    {
        List<LinkQueue.Ticket> tickets = [];
        foreach (MemberLink link in views.Current.Links)
        {
            if (link.State is LinkState.Down) CountUndelivered();
            else tickets.Add(GetQueue(link).Enqueue(message.Group, ToItem(message)));
        }

        long receivers = Subscriptions.Deliver(message);
        foreach (LinkQueue.Ticket ticket in tickets)
        {
            if (await ticket.GetResultAsync() is { } result) receivers += SubscriberCount.Of(result);
        }

        return receivers;
    }

    /// <summary>
    /// Publishes a message for clients without waiting. A member whose queue is full misses the message. The caller
    /// may hold locks.
    /// </summary>
    public void Post(in ChannelMessage message)
    {
        foreach (MemberLink link in views.Current.Links)
        {
            LinkQueue queue = GetQueue(link);
            if (link.State is LinkState.Down || queue.IsFull) CountUndelivered();
            else queue.Enqueue(message.Group, ToItem(message));
        }

        Subscriptions.Deliver(message);
    }

    /// <summary>
    /// Subscribes <paramref name="handler"/> to all messages on an internal channel, including those that this node
    /// publishes. Dispose the result to unsubscribe.
    /// </summary>
    public IDisposable Subscribe(CacheKey channel, Func<ReadOnlyMemory<byte>, Task> handler)
    {
        var subscription = new Subscription(this, channel, handler);
        ImmutableInterlocked.Update(ref _subscriptions, all => all.Add(subscription));
        return subscription;
    }

    /// <summary>
    /// Sends a message to the subscribers of an internal channel on all members, and completes when all subscribers
    /// have handled it.
    /// </summary>
    /// <remarks>Each member passes the message on to its clients. A client that misses it causes no error.</remarks>
    /// <exception cref="CacheException">
    /// The message is too large, or some members may have missed it. The exception lists those members.
    /// </exception>
    public Task PublishAsync(CacheKey channel, ReadOnlyMemory<byte> message, CancellationToken cancellationToken) =>
        PublishAsync(channel, message, missedBy: null, cancellationToken);

    /// <summary>
    /// Publishes a message on an internal channel, and adds the members that may have missed it to
    /// <paramref name="missedBy"/>. A failure adds none if no member, not even this node, has received the message.
    /// </summary>
    public Task PublishAsync(
        CacheKey channel, ReadOnlyMemory<byte> message, List<string>? missedBy, CancellationToken cancellationToken) =>
        BroadcastAsync(CreateInternalRequest(channel, message, views.Current.Self.Name), missedBy, cancellationToken);

    /// <summary>Publishes a message on an internal channel that the members do not pass on to their clients.</summary>
    public Task PublishToMembersAsync(CacheKey channel, ReadOnlyMemory<byte> message) =>
        BroadcastAsync(CreateInternalRequest(channel, message), missedBy: null, CancellationToken.None);

    private async Task BroadcastAsync(PeerRequest request, List<string>? missedBy, CancellationToken cancellationToken)
    {
        if (IsTooLarge(request.Items[0]))
        {
            throw new CacheException(
                CacheFailure.TooLarge, $"A message and its channel name must not exceed {MaxMessageBytes} bytes.");
        }

        await views.WaitForMembersAsync(outageTimeout: TimeSpan.Zero, cancellationToken);
        ClusterView view = views.Current;
        Task<CacheException?[]> remoteSends = Task.WhenAll(
            view.Links.Select(link => SendAsync(link, request, cancellationToken)));
        await Task.WhenAll(remoteSends, NotifySubscribersAsync(request.Items[0]), NotifyClientsAsync(request));
        if (node.IsClient && view.Links.All(link => link.RefusesConnections))
        {
            throw new CacheException(CacheFailure.OwnerUnreachable, "No server is reachable.");
        }

        Broadcaster.MemberFailure[] failures = [.. view.Links.Zip(await remoteSends)
            .Where(sent => sent.Second is not null)
            .Select(sent => new Broadcaster.MemberFailure(sent.First, sent.Second!))];
        bool isReceived = !node.IsClient || failures.Length < view.Links.Count(link => !link.RefusesConnections);
        if (isReceived) missedBy?.AddRange(failures.Select(failure => failure.Link.Member.Name));
        Broadcaster.ThrowIfAnyFailed(failures);
    }

    /// <summary>Sends a message on an internal channel to the named member, unless that member has left.</summary>
    /// <returns>The error if the member may have missed the message; otherwise null.</returns>
    public Task<CacheException?> SendAsync(string member, CacheKey channel, ReadOnlyMemory<byte> message) =>
        views.Current.FindLink(member) is { } link
            ? SendAsync(link, channel, message, CancellationToken.None)
            : Task.FromResult<CacheException?>(null);

    /// <summary>Sends a message to the subscribers of an internal channel on one member.</summary>
    /// <returns>The error if the member may have missed the message; otherwise null.</returns>
    public Task<CacheException?> SendAsync(
        MemberLink link, CacheKey channel, ReadOnlyMemory<byte> message, CancellationToken cancellationToken) =>
        SendAsync(link, CreateInternalRequest(channel, message), cancellationToken);

    // Only a message with a sender is passed on to clients. A client receives it from every member, and recognizes it
    // by that sender and its clock.
    private PeerRequest CreateInternalRequest(CacheKey channel, ReadOnlyMemory<byte> message, string sender = "")
    {
        var header = new PeerHeader(views.Current.RingChecksum, node.Clock.Next(), IsRedirected: false, NotAfter: 0)
        {
            Sender = sender,
        };
        var item = new PeerItem(channel, message) { Detail = new ChannelScope(SubscriptionKind.Internal) };
        return new PeerRequest(PeerOperation.Publish, PinyonNodeOptions.DefaultGroup, header, [item]);
    }

    private Task NotifyClientsAsync(PeerRequest request) =>
        IsTooLarge(request.Items[0]) || request.Header.Sender.Length == 0
            ? Task.CompletedTask
            : views.Clients.NotifyAllAsync(request);

    private async Task<CacheException?> SendAsync(
        MemberLink link, PeerRequest request, CancellationToken cancellationToken)
    {
        try
        {
            // If the member's process is known to have exited, ping it first. The member may have restarted since, with
            // new subscribers, and sending fails immediately until a ping has found it reachable.
            if (link.RefusesConnections) await link.ProbeAsync().WaitAsync(cancellationToken);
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
            if (link.RefusesConnections) return null;
            return FailureMapper.ToException(exception, request.Operation, request.Items[0]);
        }
    }

    /// <summary>Answers another member's <see cref="PeerOperation.Publish"/>.</summary>
    public async ValueTask<PeerResult[]> HandleAsync(PeerRequest request)
    {
        bool isInternal = request.Items is [{ Detail: ChannelScope { Kind: SubscriptionKind.Internal } }];
        if (!isInternal)
        {
            long channelBytes = request.Items.Sum(static item => (long)item.Key.Bytes.Length);
            if (Subscriptions.MatchesSlowly(channelBytes)) await IoThread.LeaveAsync();
            return DeliverInOrder(request);
        }

        Task clients = NotifyClientsAsync(request);
        PeerResult result = await ReceiveAsync(request.Items[0]);
        await clients;
        return [result];
    }

    /// <summary>
    /// Passes an internal message from another member to this node's subscribers, and returns the status for the reply
    /// to that member.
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
            await IoThread.LeaveAsync();
            await NotifySubscribersAsync(item);
            return new PeerResult(PeerStatus.Ok);
        }
        finally
        {
            Interlocked.Decrement(ref _activeMessages);
        }
    }

    private static PeerItem ToItem(in ChannelMessage message) =>
        new(message.Channel, message.Payload) { Detail = new ChannelScope(message.Kind) };

    private static bool IsTooLarge(in PeerItem item) =>
        item.Stream is not null || item.Key.Bytes.Length + item.Length > MaxMessageBytes;

    // A request on which its sender has given up can still arrive, over another connection than its successor. Such a
    // request is dropped, so that a client may miss messages but never receives them out of order.
    private PeerResult[] DeliverInOrder(PeerRequest request)
    {
        MemberLink? sender = views.Current.FindLink(request.Header.Sender);
        if (sender is null || !node.Clock.IsPlausible(request.Header.Clock)) return DeliverAll();

        SenderOrder order = _senders.GetValue(sender, static _ => new SenderOrder());
        using (order.Lock.Enter())
        {
            bool isLate = request.Header.Clock <= order.LastClock;
            if (isLate) return Array.ConvertAll(request.Items, static _ => new PeerResult(PeerStatus.NotFound));
            order.LastClock = request.Header.Clock;
            return DeliverAll();
        }

        PeerResult[] DeliverAll() => Array.ConvertAll(request.Items, item => Deliver(request.Group, item));
    }

    private PeerResult Deliver(string group, in PeerItem item)
    {
        SubscriptionKind kind = ((ChannelScope)item.Detail!).Kind;
        bool isForClients = kind is SubscriptionKind.Channel or SubscriptionKind.ShardChannel;
        if (!isForClients) return new PeerResult(PeerStatus.NotFound);
        bool isPayloadTooLarge = item.Stream is not null || item.Length > MaxPayloadBytes;
        if (isPayloadTooLarge || item.Key.Bytes.Length > MaxChannelLength)
        {
            return new PeerResult(PeerStatus.TooLarge);
        }

        var message = new ChannelMessage(kind, group, item.Key, item.Value);
        return new SubscriberCount(Subscriptions.Deliver(message)).ToResult();
    }

    private LinkQueue GetQueue(MemberLink link) =>
        _queues.TryGetValue(link, out LinkQueue? queue) ? queue : _queues.GetValue(link, CreateQueue);

    private LinkQueue CreateQueue(MemberLink link) => new(
        link, PeerOperation.Publish, timeout, memory.QueueBytes, views, node)
    {
        OnCompleted = results =>
        {
            if (results is null) CountUndelivered();
        },
    };

    private void CountUndelivered() => Interlocked.Increment(ref _undeliveredMessages);

    private IEnumerable<Subscription> GetSubscribers(CacheKey channel) =>
        _subscriptions.Where(subscription => subscription.Channel == channel);

    private Task NotifySubscribersAsync(PeerItem item) =>
        Task.WhenAll(GetSubscribers(item.Key).Select(async subscription => await subscription.Handler(item.Value)));

    /// <summary>The clock of a member's latest delivered request, and the lock that orders deliveries.</summary>
    private sealed class SenderOrder
    {
        public OrderedLock Lock { get; } = new(LockRank.Service);

        public ulong LastClock { get; set; }
    }

    private sealed class Subscription(PubSubService owner, CacheKey channel, Func<ReadOnlyMemory<byte>, Task> handler)
        : IDisposable
    {
        public CacheKey Channel => channel;

        public Func<ReadOnlyMemory<byte>, Task> Handler => handler;

        public void Dispose() => ImmutableInterlocked.Update(ref owner._subscriptions, all => all.Remove(this));
    }
}

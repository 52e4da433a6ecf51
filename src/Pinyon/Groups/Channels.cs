using System.Collections.Immutable;
using Pinyon.Cluster;
using Pinyon.Groups.Calls;
using Pinyon.Peers;

namespace Pinyon.Groups;

/// <summary>Brings short messages to the subscribers of a channel on all members, those of weight 0 included.</summary>
/// <remarks>
/// Nothing is queued or repeated, and concurrent messages have no order. A member answers when its subscribers are
/// done, so the publisher learns which members have missed a message.
/// </remarks>
internal sealed class Channels(ViewPublisher views, TimeSpan timeout, NodeContext node)
{
    /// <summary>Most bytes of a message and the name of its channel: what a lane carries.</summary>
    public const int MaxBytes = 64 << 10;

    /// <summary>Most messages of other members that subscribers handle at a time.</summary>
    public const int MaxHandled = 1_024;

    private ImmutableArray<Subscription> _subscriptions = [];
    private int _handled;

    /// <summary>Calls a handler with every message of a channel, this node's too, until the result is disposed.
    /// </summary>
    public IDisposable Subscribe(CacheKey channel, Func<ReadOnlyMemory<byte>, Task> handler)
    {
        var subscription = new Subscription(this, channel, handler);
        ImmutableInterlocked.Update(ref _subscriptions, all => all.Add(subscription));
        return subscription;
    }

    /// <summary>Completes when all subscribers have handled a message.</summary>
    /// <exception cref="CacheException">Some members may have missed it; the message names them.</exception>
    public async Task PublishAsync(CacheKey channel, ReadOnlyMemory<byte> message, CancellationToken cancellationToken)
    {
        var item = new PeerItem(channel, message);
        if (IsTooLong(item))
        {
            throw new CacheException(
                CacheFailure.TooLarge, $"A message and the name of its channel have at most {MaxBytes} bytes.");
        }

        ClusterView view = views.Current;
        var header = new PeerHeader(view.Ring, node.Clock.Now, Final: false, NotAfter: 0);
        var request = new PeerRequest(PeerOperation.Publish, PinyonNodeOptions.DefaultGroup, header, [item]);
        Task<CacheException?[]> others = Task.WhenAll(
            view.Links.Select(link => SendAsync(link, request, cancellationToken)));
        await Task.WhenAll(others, HandleAsync(item));
        MemberCalls.Judge([.. view.Links.Zip(await others)
            .Where(sent => sent.Second is not null)
            .Select(sent => new MemberCalls.Failed(sent.First, sent.Second!))]);
    }

    /// <summary>Answers another member's message.</summary>
    public async ValueTask<PeerResult> AnswerAsync(PeerItem item)
    {
        if (IsTooLong(item)) return new PeerResult(PeerStatus.TooLarge);
        if (!SubscribersOf(item.Key).Any()) return new PeerResult(PeerStatus.NotFound);
        try
        {
            if (Interlocked.Increment(ref _handled) > MaxHandled) return new PeerResult(PeerStatus.Busy);
            await Task.Yield();   // a subscriber may block, and the thread that reads a lane must not
            await HandleAsync(item);
            return new PeerResult(PeerStatus.Found);
        }
        finally
        {
            Interlocked.Decrement(ref _handled);
        }
    }

    private static bool IsTooLong(in PeerItem item) =>
        item.Stream is not null || item.Key.Bytes.Length + item.Length > MaxBytes;

    private IEnumerable<Subscription> SubscribersOf(CacheKey channel) =>
        _subscriptions.Where(subscription => subscription.Channel == channel);

    private Task HandleAsync(PeerItem item) =>
        Task.WhenAll(SubscribersOf(item.Key).Select(async subscription => await subscription.Handler(item.Value)));

    /// <returns>Why the member may have missed the message; null if it has not.</returns>
    private async Task<CacheException?> SendAsync(
        MemberLink link, PeerRequest request, CancellationToken cancellationToken)
    {
        try
        {
            // A process that is gone has no subscribers, but another one may have started in its place.
            if (link.IsGone) await link.AnswersAsync().WaitAsync(cancellationToken);
            using PeerReply reply = await link.AskAsync(request, timeout, cancellationToken);
            return reply.Results[0].Status is PeerStatus.Busy
                ? new CacheException(CacheFailure.Busy, $"Its subscribers are busy with {MaxHandled} messages.")
                : Failures.Settle(Failures.Take(reply.Results[0], request.Operation, request.Items[0])).Error;
        }
        catch (PeerException fault)
        {
            return link.IsGone ? null : Failures.From(fault, request.Operation, request.Items[0]);
        }
    }

    private sealed class Subscription(Channels owner, CacheKey channel, Func<ReadOnlyMemory<byte>, Task> handler)
        : IDisposable
    {
        public CacheKey Channel => channel;

        public Func<ReadOnlyMemory<byte>, Task> Handler => handler;

        public void Dispose() => ImmutableInterlocked.Update(ref owner._subscriptions, all => all.Remove(this));
    }
}

using System.Collections.Concurrent;
using Pinyon.Peers;
using Pinyon.Peers.Budget;

namespace Pinyon.Testing.InProcess;

/// <summary>
/// A simulated network that connects members in one process without sockets, and lets tests inject latency and link
/// failures.
/// </summary>
/// <remarks>
/// Every request and reply is encoded, validated and decoded by the real codec. A message that the real transport would
/// reject is therefore rejected here too, and nodes share no buffers. Members are looked up by address, as on a real
/// network.
/// </remarks>
/// <param name="time">The clock for request timeouts and message delays.</param>
internal sealed class InProcessTransport(TimeProvider time) : IPeerTransport, INetwork
{
    private readonly ConcurrentDictionary<HostPort, IPeerHandler> _handlers = new();
    private readonly ConcurrentDictionary<(HostPort? From, HostPort To), InProcessLink> _links = new();
    private readonly ConcurrentDictionary<(HostPort, PeerOperation), int> _calls = new();
    private TaskCompletionSource _linksChanged = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>The maximum size of an encoded message, in bytes. The default matches the real transport.</summary>
    public int MaxMessageBytes { get; init; } = 72 << 20;

    /// <summary>
    /// The message budget, which limits the memory of large messages. All nodes on this transport share it.
    /// </summary>
    public MessageBudgets Budgets { get; init; } = MessageBudgets.Unbounded;

    /// <summary>
    /// An optional test hook that is awaited for each request after it has crossed the link and before the receiver
    /// handles it.
    /// </summary>
    public Func<Member, PeerRequest, ValueTask>? BeforeDelivery { get; set; }

    /// <summary>
    /// An optional test hook that is awaited for each request after the receiver has handled it and before the reply is
    /// sent.
    /// </summary>
    public Func<Member, PeerRequest, ValueTask>? BeforeReply { get; set; }

    /// <summary>
    /// An optional function that returns the delay of each request and reply, or null for no delay. Messages with
    /// different delays can arrive out of order.
    /// </summary>
    public Func<TimeSpan>? Latency { get; set; }

    /// <summary>Additional latency per member address, applied to every message to or from that member.</summary>
    public ConcurrentDictionary<HostPort, TimeSpan> Delays { get; } = new();

    internal TimeProvider Time => time;

    /// <summary>
    /// Registers the handler that receives the requests sent to a member's address, replacing any earlier handler.
    /// </summary>
    public void Listen(Member member, IPeerHandler handler) => _handlers[member.Address] = handler;

    /// <summary>
    /// Sets the state of the links from all senders to <paramref name="member"/>, to inject or remove a network fault
    /// for later requests.
    /// </summary>
    public void Set(Member member, InProcessLink link) => Set((null, member.Address), link);

    /// <summary>
    /// Sets the state of the one-way link from one member to another. The state applies to both requests and replies in
    /// that direction.
    /// </summary>
    /// <remarks>
    /// Affects only nodes whose transport was created by <see cref="From"/>, because other requests have no known
    /// sender.
    /// </remarks>
    public void Set(Member from, Member to, InProcessLink link) => Set((from.Address, to.Address), link);

    /// <summary>
    /// Returns the number of requests for <paramref name="operation"/> that were sent to a member, including requests
    /// that were not delivered.
    /// </summary>
    public int Calls(Member member, PeerOperation operation) =>
        _calls.GetValueOrDefault((member.Address, operation));

    /// <summary>
    /// Returns the total number of requests that were sent to a member, including requests that were not delivered.
    /// </summary>
    public int Calls(Member member) => Enum.GetValues<PeerOperation>().Sum(operation => Calls(member, operation));

    /// <inheritdoc/>
    public IPeer Connect(Member member, IPeerObserver? observer = null) =>
        new InProcessPeer(this, member, time, sender: null, observer);

    /// <summary>
    /// Creates the peer transport for the node <paramref name="sender"/>, which measures request timeouts with that
    /// node's clock.
    /// </summary>
    public IPeerTransport From(Member sender, TimeProvider senderTime) =>
        new InProcessSender(this, sender, senderTime);

    /// <inheritdoc/>
    IPeerTransport INetwork.Join(Member member, TimeProvider time) => From(member, time);

    /// <inheritdoc/>
    void INetwork.End(Member member) => _handlers.TryRemove(member.Address, out _);

    /// <summary>
    /// Does nothing, because this transport delivers each message independently and has no connections to break.
    /// </summary>
    void INetwork.Break(Member one, Member other)
    {
    }

    internal void Count(Member member, PeerOperation operation) =>
        _calls.AddOrUpdate((member.Address, operation), 1, static (_, count) => count + 1);

    internal InProcessLink LinkBetween(Member? from, Member? to)
    {
        InProcessLink toAll = to is null ? InProcessLink.Up : _links.GetValueOrDefault((null, to.Address));
        return toAll is InProcessLink.Up && from is not null && to is not null
            ? _links.GetValueOrDefault((from.Address, to.Address))
            : toAll;
    }

    /// <summary>
    /// Returns whether the links between two members are up in both directions, so that a ping would succeed. Message
    /// delays are ignored, because they do not apply to pings.
    /// </summary>
    internal bool Connects(Member? from, Member to) =>
        LinkBetween(from, to) is InProcessLink.Up && LinkBetween(to, from) is InProcessLink.Up;

    internal IPeerHandler? HandlerAt(Member member) => _handlers.GetValueOrDefault(member.Address);

    /// <summary>
    /// Simulates the transmission of one message: waits for the configured latency, and for as long as the link holds
    /// messages. The task never completes if the link drops the message.
    /// </summary>
    internal async Task CarryAsync(Member? from, Member? to)
    {
        if (Latency is { } latency)
        {
            await Task.Delay(latency(), time);
        }

        if (DelayOf(from) + DelayOf(to) is { Ticks: > 0 } delay) await Task.Delay(delay, time);
        while (LinkBetween(from, to) is var link && link is InProcessLink.Silent or InProcessLink.Held)
        {
            await (link is InProcessLink.Held ? _linksChanged.Task : new TaskCompletionSource().Task);
        }
    }

    private TimeSpan DelayOf(Member? member) => member is null ? default : Delays.GetValueOrDefault(member.Address);

    private void Set((HostPort? From, HostPort To) way, InProcessLink link)
    {
        _links[way] = link;
        var next = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        Interlocked.Exchange(ref _linksChanged, next).SetResult();
    }
}

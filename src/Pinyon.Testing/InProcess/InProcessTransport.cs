using System.Collections.Concurrent;
using Pinyon.Messages;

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
internal sealed class InProcessTransport(TimeProvider time) : IPeerTransport, ISimulatedNetwork
{
    /// <summary>The time after which a dropped message is first sent again, which is Linux's minimum.</summary>
    private static readonly TimeSpan FirstRetransmission = TimeSpan.FromMilliseconds(200);

    /// <summary>The interval after which a message is given up, long after its keep-alive has failed.</summary>
    private static readonly TimeSpan LastRetransmission = 32 * FirstRetransmission;

    private readonly ConcurrentDictionary<HostPort, IPeerHandler> _handlers = new();
    private readonly ConcurrentDictionary<(HostPort? From, HostPort To), InProcessLinkState> _links = new();
    private readonly ConcurrentDictionary<(HostPort, PeerOperation), int> _requestCounts = new();
    private TaskCompletionSource _linksChanged = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>The maximum size of an encoded message, in bytes. The default matches the real transport.</summary>
    public int MaxMessageBytes { get; init; } = 520 << 20;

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
    public void SetLink(Member member, InProcessLinkState link) => SetLink((null, member.Address), link);

    /// <summary>
    /// Sets the state of the one-way link from one member to another. The state applies to both requests and replies in
    /// that direction.
    /// </summary>
    /// <remarks>
    /// Affects only nodes whose transport was created by <see cref="CreateSender"/>, because other requests have no
    /// known sender.
    /// </remarks>
    public void SetLink(Member from, Member to, InProcessLinkState link) => SetLink((from.Address, to.Address), link);

    /// <summary>
    /// Returns the number of requests for <paramref name="operation"/> that were sent to a member, including requests
    /// that were not delivered.
    /// </summary>
    public int GetRequestCount(Member member, PeerOperation operation) =>
        _requestCounts.GetValueOrDefault((member.Address, operation));

    /// <summary>
    /// Returns the total number of requests that were sent to a member, including requests that were not delivered.
    /// </summary>
    public int GetRequestCount(Member member) =>
        Enum.GetValues<PeerOperation>().Sum(operation => GetRequestCount(member, operation));

    /// <inheritdoc/>
    public IPeer Connect(Member member, IPeerObserver? observer = null) =>
        new InProcessPeer(this, member, time, sender: null, observer);

    /// <summary>
    /// Creates the peer transport for the node <paramref name="sender"/>, which measures request timeouts with that
    /// node's clock.
    /// </summary>
    public IPeerTransport CreateSender(Member sender, TimeProvider senderTime) =>
        new InProcessSender(this, sender, senderTime);

    /// <inheritdoc/>
    IPeerTransport ISimulatedNetwork.CreateTransport(Member member, TimeProvider time) => CreateSender(member, time);

    /// <inheritdoc/>
    void ISimulatedNetwork.StopMember(Member member) => _handlers.TryRemove(member.Address, out _);

    /// <summary>
    /// Does nothing, because this transport delivers each message independently and has no connections to break.
    /// </summary>
    void ISimulatedNetwork.BreakConnections(Member first, Member other)
    {
    }

    internal void CountRequest(Member member, PeerOperation operation) =>
        _requestCounts.AddOrUpdate((member.Address, operation), 1, static (_, count) => count + 1);

    internal InProcessLinkState GetLinkState(Member? from, Member? to)
    {
        InProcessLinkState fromAnySender = to is null
            ? InProcessLinkState.Up
            : _links.GetValueOrDefault((null, to.Address));
        return fromAnySender is InProcessLinkState.Up && from is not null && to is not null
            ? _links.GetValueOrDefault((from.Address, to.Address))
            : fromAnySender;
    }

    /// <summary>
    /// Returns whether the links between two members are up in both directions, so that a ping would succeed. Message
    /// delays are ignored, because they do not apply to pings.
    /// </summary>
    internal bool IsReachable(Member? from, Member to) =>
        GetLinkState(from, to) is InProcessLinkState.Up && GetLinkState(to, from) is InProcessLinkState.Up;

    internal IPeerHandler? GetHandler(Member member) => _handlers.GetValueOrDefault(member.Address);

    /// <summary>
    /// Simulates the transmission of one message: waits for the configured latency, and for as long as the link holds
    /// messages. A dropped message is sent again with TCP's backoff, so it can arrive well after the link is restored.
    /// </summary>
    /// <param name="from">The sender.</param>
    /// <param name="to">The receiver.</param>
    /// <param name="callEnded">Ends the retransmissions, so that a dropped message is lost.</param>
    internal async Task TransmitAsync(Member? from, Member? to, CancellationToken callEnded)
    {
        if (Latency is { } latency)
        {
            await Task.Delay(latency(), time, CancellationToken.None);
        }

        TimeSpan delay = GetDelay(from) + GetDelay(to);
        if (delay > TimeSpan.Zero) await Task.Delay(delay, time, CancellationToken.None);
        TimeSpan backoff = FirstRetransmission;
        while (GetLinkState(from, to) is var link && link is InProcessLinkState.Silent or InProcessLinkState.Held)
        {
            if (link is InProcessLinkState.Held)
            {
                await _linksChanged.Task;
                continue;
            }

            await Task.Delay(backoff, time, callEnded);
            backoff *= 2;
            bool isLost = backoff > LastRetransmission || GetLinkState(from, to) is InProcessLinkState.Refused;
            if (isLost) await Task.Delay(Timeout.InfiniteTimeSpan, time, callEnded);
        }
    }

    private TimeSpan GetDelay(Member? member) => member is null ? default : Delays.GetValueOrDefault(member.Address);

    private void SetLink((HostPort? From, HostPort To) route, InProcessLinkState link)
    {
        _links[route] = link;
        var next = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        Interlocked.Exchange(ref _linksChanged, next).SetResult();
    }
}

/// <summary>
/// The peer transport of one member on an <see cref="InProcessTransport"/>. It tags each request with its sender, so
/// that tests can inject faults between specific members.
/// </summary>
/// <param name="transport">The simulated network.</param>
/// <param name="sender">The member that sends the requests.</param>
/// <param name="time">The sender's clock, which measures the timeouts of its requests.</param>
internal sealed class InProcessSender(InProcessTransport transport, Member sender, TimeProvider time) : IPeerTransport
{
    /// <inheritdoc/>
    public IPeer Connect(Member member, IPeerObserver? observer = null) =>
        new InProcessPeer(transport, member, time, sender, observer);
}

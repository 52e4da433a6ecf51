using System.Net.Sockets;
using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Messages;
using Pinyon.Messages.Budget;
using Pinyon.Peering;
using Pinyon.Peering.Bulk;
using Pinyon.Peering.Connections.Serving;
using Pinyon.Testing.InProcess;

namespace Pinyon.TestKit.Network;

/// <summary>
/// An in-memory network in virtual time, over which nodes use the real protocols: peer connections for small messages
/// and bulk calls for large ones.
/// </summary>
/// <remarks>
/// Each direction of a connection delivers in order, like TCP, but different connections may overtake each other. A cut
/// link delays messages until it is restored, unless the connection times out first. Each bulk call has its own
/// connection instead of an HTTP/2 stream.
/// </remarks>
/// <param name="time">The clock of the simulation.</param>
/// <param name="latency">Returns the latency of the next message part.</param>
internal sealed class SimulatedNetwork(TimeProvider time, Func<TimeSpan> latency) : ISimulatedNetwork
{
    /// <summary>
    /// The silence after which a bulk connection is closed. HTTP/2 pings after one second and closes the connection
    /// after another.
    /// </summary>
    private static readonly TimeSpan KeepAliveTimeout = TimeSpan.FromSeconds(2);

    private readonly Dictionary<HostPort, Port> _ports = [];
    private readonly Dictionary<HostPort, (PeeringOptions Options, MessageBudgets Budgets)> _processes = [];
    private readonly Dictionary<(HostPort From, HostPort To), InProcessLinkState> _links = [];
    private readonly List<(HostPort From, HostPort To, ISimulatedChannel Way)> _channels = [];

    /// <summary>The number of message parts that were sent.</summary>
    public long Sent { get; private set; }

    public IPeerTransport CreateTransport(Member member, TimeProvider processTime)
    {
        StopMember(member);
        // the budget fits all messages, because a wait for it would resume on the thread pool
        var options = new PeeringOptions
        {
            TimeProvider = processTime,
            GrpcTime = time,
        };
        var budgets = new MessageBudgets(options.MaxInFlightBytes, processTime);
        _processes[member.Address] = (options, budgets);
        return new SimulatedTransport(this, member, options, budgets);
    }

    public void StopMember(Member member)
    {
        _ports.Remove(member.Address);
        BreakAll((from, to) => from == member.Address || to == member.Address);
    }

    public void Listen(Member member, IPeerHandler handler)
    {
        (PeeringOptions options, MessageBudgets budgets) = _processes[member.Address];
        var deferredReplies = new DeferredReplyStore(options.TimeProvider);
        _ports[member.Address] = new Port(
            new PeerPortContext(handler, deferredReplies, NullLogger.Instance, options.TimeProvider),
            new BulkService(handler, deferredReplies, budgets, options, NullLogger.Instance));
    }

    public void SetLink(Member from, Member to, InProcessLinkState link)
    {
        _links[(from.Address, to.Address)] = link;
        foreach ((HostPort start, HostPort end, ISimulatedChannel channel) in _channels.ToArray())
        {
            if (start == from.Address && end == to.Address) channel.IsOpen = link is InProcessLinkState.Up;
        }
    }

    public void BreakConnections(Member first, Member other) => BreakAll((from, to) =>
        (from == first.Address && to == other.Address) || (from == other.Address && to == first.Address));

    /// <summary>Opens a peer connection to a member.</summary>
    /// <exception cref="SocketException">Nothing listens at the member's address.</exception>
    /// <exception cref="TimeoutException">The member did not respond in time.</exception>
    public async Task<Stream> ConnectAsync(Member from, Member to, PeeringOptions options)
    {
        Port port = await ReachAsync(from, to, options);
        (SimulatedChannel<byte[]> there, SimulatedChannel<byte[]> back) = Open<byte[]>(from, to);
        _ = InMemoryConnectionDriver.ServeAsync(port.PeerPort, new InMemoryConnection(there, back));
        return new InMemoryConnection(back, there);
    }

    /// <summary>Starts a bulk call, which the member serves once it is reached.</summary>
    /// <returns>The channels for requests and replies.</returns>
    public (SimulatedChannel<BulkPart> There, SimulatedChannel<BulkPart> Back) Call(
        Member from, Member to, PeeringOptions options, Func<BulkService, SimulatedChannel<BulkPart>,
        SimulatedChannel<BulkPart>, Task> serve)
    {
        (SimulatedChannel<BulkPart> there, SimulatedChannel<BulkPart> back) = Open<BulkPart>(from, to);
        _ = ServeAsync();
        return (there, back);

        async Task ServeAsync()
        {
            try
            {
                Port port = await ReachAsync(from, to, options);
                _ = WatchAsync(there, back);
                await serve(port.Bulk, there, back);
            }
            catch (Exception fault) when (fault is SocketException or TimeoutException)
            {
                there.Break();
                back.Break(fault);
            }
        }
    }

    private async Task<Port> ReachAsync(Member from, Member to, PeeringOptions options)
    {
        await Task.Delay(latency() + latency(), time);
        if (LinkBetween(from, to) is InProcessLinkState.Silent || LinkBetween(to, from) is InProcessLinkState.Silent)
        {
            await Task.Delay(options.ConnectTimeout, options.TimeProvider);
            throw new TimeoutException($"no connection within {options.ConnectTimeout.TotalSeconds:0.###} s");
        }

        return LinkBetween(from, to) is not InProcessLinkState.Refused && _ports.TryGetValue(to.Address, out Port? port)
            ? port
            : throw new SocketException((int)SocketError.ConnectionRefused);
    }

    private InProcessLinkState LinkBetween(Member from, Member to) =>
        _links.GetValueOrDefault((from.Address, to.Address));

    private (SimulatedChannel<T> There, SimulatedChannel<T> Back) Open<T>(Member from, Member to)
    {
        _channels.RemoveAll(static each => each.Way.IsOver);
        return (Make(from, to), Make(to, from));

        SimulatedChannel<T> Make(Member start, Member end)
        {
            var channel = new SimulatedChannel<T>(time,
                NextLatency)
            { IsOpen = LinkBetween(start, end) is InProcessLinkState.Up };
            _channels.Add((start.Address, end.Address, channel));
            return channel;
        }
    }

    private TimeSpan NextLatency()
    {
        Sent++;
        return latency();
    }

    /// <summary>Breaks a call's connection when its link stays cut for too long.</summary>
    private async Task WatchAsync(SimulatedChannel<BulkPart> there, SimulatedChannel<BulkPart> back)
    {
        for (TimeSpan silent = default; !back.IsOver && silent < KeepAliveTimeout;)
        {
            await Task.Delay(KeepAliveTimeout / 4, time);
            silent = there.IsOpen && back.IsOpen ? default : silent + (KeepAliveTimeout / 4);
        }

        if (back.IsOver) return;
        there.Break();
        back.Break();
    }

    private void BreakAll(Func<HostPort, HostPort, bool> isBroken)
    {
        foreach ((HostPort from, HostPort to, ISimulatedChannel channel) in _channels.ToArray())
        {
            if (isBroken(from, to)) channel.Break();
        }
    }

    /// <summary>The peer port of a process.</summary>
    private sealed record Port(PeerPortContext PeerPort, BulkService Bulk);
}

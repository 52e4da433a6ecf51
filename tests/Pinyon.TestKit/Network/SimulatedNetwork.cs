using System.Net.Sockets;
using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Messages;
using Pinyon.Peering;
using Pinyon.Peering.Connections.Serving;
using Pinyon.Testing.InProcess;

namespace Pinyon.TestKit.Network;

/// <summary>
/// An in-memory network in virtual time, over which nodes use the real peer protocol.
/// </summary>
/// <remarks>
/// Each direction of a connection delivers in order, like TCP, but different connections may overtake each other. A cut
/// link delays messages until it is restored, unless the connection times out first.
/// </remarks>
/// <param name="time">The clock of the simulation.</param>
/// <param name="latency">Returns the latency of the next message part.</param>
internal sealed class SimulatedNetwork(TimeProvider time, Func<TimeSpan> latency) : ISimulatedNetwork
{
    private readonly Dictionary<HostPort, PeerPortContext> _ports = [];
    private readonly Dictionary<HostPort, (PeeringOptions Options, MessageBudgets Budgets)> _processes = [];
    private readonly Dictionary<(HostPort From, HostPort To), InProcessLinkState> _links = [];
    private readonly List<(HostPort From, HostPort To, SimulatedChannel Way)> _channels = [];
    private readonly List<(HostPort From, HostPort To, SimulatedChannel There, SimulatedChannel Back)> _opened = [];

    /// <inheritdoc cref="SimulatedChannel.BytesPerSecond"/>
    public double BytesPerSecond { get; init; } = double.PositiveInfinity;

    /// <summary>The number of message parts that were sent.</summary>
    public long Sent { get; private set; }

    public IPeerTransport CreateTransport(Member member, TimeProvider processTime)
    {
        StopMember(member);
        // the budget fits all messages, because a wait for it would resume on the thread pool
        var options = new PeeringOptions { TimeProvider = processTime };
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
        _ports[member.Address] = new PeerPortContext(handler, NullLogger.Instance, options.TimeProvider)
        {
            Limits = options.CreateLimits(budgets),
        };
    }

    public void SetLink(Member from, Member to, InProcessLinkState link)
    {
        _links[(from.Address, to.Address)] = link;
        foreach ((HostPort start, HostPort end, SimulatedChannel channel) in _channels.ToArray())
        {
            if (start == from.Address && end == to.Address) channel.IsOpen = link is InProcessLinkState.Up;
        }
    }

    public void BreakConnections(Member first, Member other) => BreakAll((from, to) =>
        (from == first.Address && to == other.Address) || (from == other.Address && to == first.Address));

    /// <summary>Resets and refuses the connections that one member opens to another, but not the others.</summary>
    public void RefuseConnections(Member from, Member to)
    {
        _links[(from.Address, to.Address)] = InProcessLinkState.Refused;
        foreach ((HostPort opener, HostPort acceptor, SimulatedChannel there, SimulatedChannel back) in _opened)
        {
            if (opener != from.Address || acceptor != to.Address) continue;
            there.Break();
            back.Break();
        }
    }

    /// <summary>Makes all established connections silent, as a firewall that restarts does.</summary>
    public void ForgetConnections() => _channels.ForEach(static each => each.Way.IsOpen = false);

    /// <summary>Makes the established connections of one node silent, as a NAT in front of that node does.</summary>
    public void ForgetConnections(Member member)
    {
        foreach ((HostPort from, HostPort to, SimulatedChannel channel) in _channels)
        {
            if (from == member.Address || to == member.Address) channel.IsOpen = false;
        }
    }

    /// <summary>Opens a peer connection to a member.</summary>
    /// <exception cref="SocketException">Nothing listens at the member's address.</exception>
    /// <exception cref="TimeoutException">The member did not respond in time.</exception>
    public async Task<Stream> ConnectAsync(Member from, Member to, PeeringOptions options)
    {
        PeerPortContext port = await ReachAsync(from, to, options);
        (SimulatedChannel there, SimulatedChannel back) = Open(from, to);
        _ = InMemoryConnectionDriver.ServeAsync(port, new InMemoryConnection(there, back));
        return new InMemoryConnection(back, there);
    }

    private async Task<PeerPortContext> ReachAsync(Member from, Member to, PeeringOptions options)
    {
        await Task.Delay(latency() + latency(), time);
        if (LinkBetween(from, to) is InProcessLinkState.Silent || LinkBetween(to, from) is InProcessLinkState.Silent)
        {
            await Task.Delay(options.ConnectTimeout, options.TimeProvider);
            throw new TimeoutException($"no connection within {options.ConnectTimeout.TotalSeconds:0.###} s");
        }

        return LinkBetween(from, to) is not InProcessLinkState.Refused && _ports.TryGetValue(to.Address, out var port)
            ? port
            : throw new SocketException((int)SocketError.ConnectionRefused);
    }

    private InProcessLinkState LinkBetween(Member from, Member to) =>
        _links.GetValueOrDefault((from.Address, to.Address));

    private (SimulatedChannel There, SimulatedChannel Back) Open(Member from, Member to)
    {
        _channels.RemoveAll(static each => each.Way.IsOver);
        _opened.RemoveAll(static each => each.There.IsOver);
        (SimulatedChannel there, SimulatedChannel back) = (Make(from, to), Make(to, from));
        _opened.Add((from.Address, to.Address, there, back));
        return (there, back);

        SimulatedChannel Make(Member start, Member end)
        {
            var channel = new SimulatedChannel(time, NextLatency)
            {
                BytesPerSecond = BytesPerSecond,
                IsOpen = LinkBetween(start, end) is InProcessLinkState.Up,
            };
            _channels.Add((start.Address, end.Address, channel));
            return channel;
        }
    }

    private TimeSpan NextLatency()
    {
        Sent++;
        return latency();
    }

    private void BreakAll(Func<HostPort, HostPort, bool> isBroken)
    {
        foreach ((HostPort from, HostPort to, SimulatedChannel channel) in _channels.ToArray())
        {
            if (isBroken(from, to)) channel.Break();
        }
    }
}

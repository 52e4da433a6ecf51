using Pinyon.Membership.Gossip;
using Pinyon.Membership.Gossip.Messages;

namespace Pinyon.Tests.Membership.Gossip;

/// <summary>Members that gossip over a simulated network, in virtual time. One seed determines everything.</summary>
/// <remarks>Messages to a killed process are refused, those over a cut are lost.</remarks>
internal sealed class GossipWorld(int seed)
{
    private readonly PriorityQueue<Action, (long Time, long Sequence)> _queue = new();
    private readonly Dictionary<HostPort, SimulatedMember> _byAddress = [];
    private long _sequence;
    private int _addresses;

    public long Now { get; private set; }

    public Random Random { get; } = new(seed);

    /// <summary>The processes that run, frozen ones included.</summary>
    public List<SimulatedMember> Running { get; } = [];

    /// <summary>Share of messages that are lost.</summary>
    public double Loss { get; set; }

    /// <summary>Share of messages that arrive twice.</summary>
    public double Duplication { get; set; }

    /// <summary>The max delay of a message. Each delay is random, so messages are reordered.</summary>
    public int MaxDelay { get; set; } = 2;

    /// <summary>Whether a message passes from one member to another.</summary>
    public Func<SimulatedMember, SimulatedMember, bool> Passes { get; set; } = static (_, _) => true;

    /// <summary>Whether members decode the bytes of messages. A test with a thousand members skips decoding.</summary>
    public bool Reads { get; set; } = true;

    public long Messages { get; private set; }

    public long Bytes { get; private set; }

    /// <summary>A hash of the whole run, over all messages and their times.</summary>
    public ulong Trace { get; private set; }

    /// <summary>An address that no process has yet.</summary>
    public HostPort NextAddress() => new($"10.0.{++_addresses >> 8}.{_addresses & 255}", 7946);

    /// <summary>Makes a member reachable at a second address.</summary>
    public void Alias(HostPort address, SimulatedMember member) => _byAddress[address] = member;

    public SimulatedMember Start(string name, params IReadOnlyList<HostPort> seeds) =>
        Start(name, NextAddress(), seeds);

    /// <summary>Starts a member.</summary>
    /// <param name="name">The member's name.</param>
    /// <param name="address">The member's address.</param>
    /// <param name="seeds">The addresses through which the member joins.</param>
    /// <param name="ahead">
    /// How far the member's wall clock is ahead. The clock determines the first incarnation.
    /// </param>
    public SimulatedMember Start(string name, HostPort address, IReadOnlyList<HostPort> seeds, long ahead = 0)
    {
        var self = new Member(name, address.ToString()) { RunId = (ulong)Random.NextInt64(1, long.MaxValue) };
        var node = new GossipNode(self, (ulong)(1_000_000 + Now + ahead), seeds, new Random(Random.Next()), Now);
        var member = new SimulatedMember(self, node);
        _byAddress[address] = member;
        Running.Add(member);
        At(Random.Next((int)GossipParameters.TickInterval), () => Tick(member));
        return member;
    }

    /// <summary>Starts members that have the first one as their seed, and lets them find each other.</summary>
    public void StartMany(int count)
    {
        SimulatedMember first = Start("n0");
        for (int i = 1; i < count; i++) Start($"n{i}", first.Address);
        RunUntil(() => Agree(), 60_000).ShouldBeLessThan(60_000);
        Run(5_000);
    }

    /// <summary>Stops a process without notifying other members.</summary>
    public void Kill(SimulatedMember member)
    {
        member.IsRunning = false;
        Running.Remove(member);
    }

    /// <summary>Freezes a process. It receives the queued messages when it resumes.</summary>
    public void Freeze(SimulatedMember member, int time)
    {
        if (member.Frozen is not null) return;
        List<Action> waiting = member.Frozen = [];
        At(time, () =>
        {
            member.Frozen = null;
            foreach (Action next in waiting) next();
        });
    }

    public void Leave(SimulatedMember member)
    {
        member.IsLeaving = true;
        Send(member, member.Node.Leave(member.Clock(Now)));
        At(1_000, () => Kill(member));
    }

    public void At(long delay, Action action) => _queue.Enqueue(action, (Now + delay, _sequence++));

    public void Run(long time)
    {
        long end = Now + time;
        while (_queue.TryPeek(out Action? next, out (long Time, long Sequence) due) && due.Time <= end)
        {
            _queue.Dequeue();
            Now = due.Time;
            next();
        }

        Now = end;
    }

    /// <summary>Runs until a condition holds, checking it ten times a second.</summary>
    /// <returns>The elapsed time, or the limit if the condition never held.</returns>
    public long RunUntil(Func<bool> condition, long limit)
    {
        long start = Now;
        while (Now - start < limit && !condition()) Run(100);
        return Now - start;
    }

    /// <summary>Whether all of these members have exactly each other as living members.</summary>
    public bool Agree(IReadOnlyCollection<SimulatedMember>? members = null)
    {
        members ??= Running;
        HashSet<ulong> runIds = [.. members.Select(member => member.Self.RunId)];
        return members.All(member =>
        {
            int living = 0;
            foreach (Rumor rumor in member.Node.Members)
            {
                if (!rumor.Member.IsLive) continue;
                if (!runIds.Contains(rumor.Member.RunId)) return false;
                living++;
            }

            return living == runIds.Count;
        });
    }

    private void Tick(SimulatedMember member)
    {
        if (!member.IsRunning) return;
        Do(member, () => Send(member, member.Node.Tick(member.Clock(Now))));
        At(GossipParameters.TickInterval, () => Tick(member));
    }

    private static void Do(SimulatedMember member, Action action)
    {
        if (member.Frozen is { } waiting) waiting.Add(action);
        else if (member.IsRunning) action();
    }

    private void Send(SimulatedMember from, IReadOnlyList<OutgoingGossip> messages)
    {
        foreach (OutgoingGossip outgoing in messages)
        {
            byte[] bytes = Reads ? GossipCodec.Write(outgoing.Message) : [];
            int length = Reads ? bytes.Length : 61 + outgoing.Message.Rumors.Sum(rumor => rumor.Bytes.Length);
            Messages++;
            Bytes += length;
            Trace = (Trace * 31) + ((ulong)Now * 17) + (ulong)length + from.Self.RunId;
            SimulatedMember? to = _byAddress.GetValueOrDefault(outgoing.To.Address);
            int delay = 1 + Random.Next(MaxDelay);
            if (to is { IsRunning: false })
            {
                At(delay, () => Do(from, () => Send(from, from.Node.OnSendFailed(outgoing.To, from.Clock(Now)))));
            }
            else if (to is not null && Passes(from, to) && Random.NextDouble() >= Loss)
            {
                At(delay, () => Receive(to, outgoing.Message, bytes));
                if (Random.NextDouble() >= Duplication) continue;
                At(1 + Random.Next(MaxDelay), () => Receive(to, outgoing.Message, bytes));
            }
        }
    }

    private void Receive(SimulatedMember member, GossipMessage message, byte[] bytes) => Do(member, () =>
    {
        GossipMessage? read = message;
        if (bytes.Length > 0) GossipCodec.Read(bytes, out read).ShouldBe(GossipError.None);
        Send(member, member.Node.Receive(read!, member.Clock(Now)));
    });
}

using Pinyon.Context;
using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.Tests.Operations;
using Pinyon.Views;

namespace Pinyon.Tests.Cluster;

/// <summary>A view publisher at node <c>a</c>, with a transport that only tracks its open connections.</summary>
internal sealed class PublisherWorld : IPeerTransport, IViewObserver, IAsyncDisposable
{
    private PublisherWorld(ManualTimeProvider time)
    {
        Time = time;
        Node = Links.NodeAt(time);
        List = new MutableMembership(MembersOf("abc"));
        Source = new ScriptedMembership(List);
    }

    public static TimeSpan RequestTimeout { get; } = TimeSpan.FromSeconds(3);

    public ManualTimeProvider Time { get; }

    public NodeContext Node { get; }

    public MutableMembership List { get; }

    public ScriptedMembership Source { get; }

    public ViewPublisher Views { get; private set; } = null!;

    /// <summary>The members to which a connection is open.</summary>
    public List<Member> Open { get; } = [];

    /// <summary>The notifications of the observer, each with the view that was published at that time.</summary>
    public List<(string What, ulong Published)> Notifications { get; } = [];

    /// <summary>Called when the observer is notified that the view is about to change.</summary>
    public Action? OnChanging { get; set; }

    /// <summary>Called when the observer is notified that a view was published.</summary>
    public Action? OnChanged { get; set; }

    /// <summary>The member for which creating a connection throws.</summary>
    public string? Unreachable { get; set; }

    /// <summary>Runs a test in virtual time. The publisher has begun to follow its list.</summary>
    public static void Run(Func<PublisherWorld, Task> test, TimeSpan? requestTimeout = null)
    {
        var time = new ManualTimeProvider();
        VirtualTimeContext.Run(time, TimeSpan.FromHours(1), async () =>
        {
            await using var world = new PublisherWorld(time);
            world.Views = new ViewPublisher(
                new PinyonNodeOptions
                {
                    Name = "a",
                    Membership = world.Source,
                    Transport = world,
                    TimeProvider = time,
                    RequestTimeout = requestTimeout ?? RequestTimeout,
                },
                world.Node,
                new LocalNodeState(world.Node),
                Links.Unobserved);
            world.Views.Start([world]);
            await test(world);
        });
    }

    public static Member[] MembersOf(string names) => [.. names.Select(name => TestCluster.MemberNamed($"{name}"))];

    /// <summary>Sets the member list and lets the publisher process it.</summary>
    public Task SetAsync(params Member[] members)
    {
        List.Set(members);
        return PassAsync(TimeSpan.FromMilliseconds(1));
    }

    public async Task PassAsync(TimeSpan span)
    {
        await Task.Delay(span, Time);
        Views.Tick();
    }

    public string Names => string.Concat(Views.Current.Members.Select(member => member.Name));

    IPeer IPeerTransport.Connect(Member member, IPeerObserver? observer)
    {
        if (member.Name == Unreachable) throw new InvalidOperationException("The member is unreachable.");
        Open.Add(member);
        return new CountedPeer(this, member);
    }

    void IViewObserver.OnViewChanging(ClusterView before, ClusterView after)
    {
        OnChanging?.Invoke();
        Notifications.Add(("changing", Views.Current.RingChecksum));
    }

    void IViewObserver.OnViewChanged(ClusterView before, ClusterView after)
    {
        OnChanged?.Invoke();
        Notifications.Add(("changed", Views.Current.RingChecksum));
    }

    public ValueTask DisposeAsync() => Views.DisposeAsync();

    private sealed class CountedPeer(PublisherWorld world, Member member) : IPeer
    {
        public ValueTask<PeerReply> SendAsync(
            PeerRequest request, TimeSpan timeout,
            CancellationToken cancellationToken) =>
            throw new PeerException(PeerFailure.Unreachable, "There is nobody.");

        public void Dispose() => world.Open.Remove(member);
    }
}

using Pinyon.Loading;
using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit.Network;
using Pinyon.Transactions;

namespace Pinyon.Simulation.Tests;

/// <summary>Tests what ends when a member exits, and what keeps its timeout. The key's owner is a.</summary>
public sealed class MemberExitTests
{
    private static readonly TimeSpan AtOnce = TimeSpan.FromMilliseconds(50);

    private readonly ManualTimeProvider _time = new();
    private readonly Member[] _members = [new("a", "a:1"), new("b", "b:1"), new("c", "c:1")];
    private readonly Dictionary<string, (PinyonNode Node, MutableMembership Members)> _nodes = [];
    private readonly SimulatedNetwork _network;
    private CacheKey _key;

    public MemberExitTests() => _network = new SimulatedNetwork(_time, static () => TimeSpan.FromMilliseconds(1));

    public enum Fault
    {
        Exit,
        Silence,

        /// <summary>A firewall refuses connections to the member, whose own connections stay open.</summary>
        Refusal,
    }

    private Member A => _members[0];

    private Member C => _members[2];

    [Theory]
    [InlineData(Fault.Exit)]
    [InlineData(Fault.Silence)]
    [InlineData(Fault.Refusal)]
    public void Only_an_exit_ends_a_renewed_load_lease_before_its_timeout(Fault fault) => Run(async () =>
    {
        await AcquireAsync("c");
        Task waiter = AcquireAsync("b");
        await PassAsync(AtOnce);

        TimeSpan wait = await TimeAfterAsync(fault, waiter);

        if (fault is Fault.Exit) wait.ShouldBeLessThan(AtOnce);
        else wait.TotalMilliseconds.ShouldBeGreaterThan(LoadLease.RenewalTimeout - 100);
    });

    [Fact]
    public void A_lease_of_a_fixed_duration_outlives_the_member_that_forwarded_it() => Run(async () =>
    {
        var duration = TimeSpan.FromSeconds(2.5);
        (await On("c").GetOrLeaseAsync(_key, duration)).Lease.ShouldNotBeNull();

        TimeSpan wait = await TimeAfterAsync(Fault.Exit, AcquireAsync("b"));

        wait.ShouldBeGreaterThan(duration - AtOnce);
    });

    [Theory]
    [InlineData(Fault.Exit)]
    [InlineData(Fault.Silence)]
    public void Only_an_exit_ends_a_transaction_before_its_timeout(Fault fault) => Run(async () =>
    {
        var locked = new TaskCompletionSource();
        _ = HoldKeyAsync(() =>
        {
            locked.TrySetResult();
            return new TaskCompletionSource().Task;
        });
        await locked.Task;

        TimeSpan wait = await TimeAfterAsync(fault, On("b").SetAsync(_key, new CacheValue("new"u8.ToArray())).AsTask());

        if (fault is Fault.Exit) wait.ShouldBeLessThan(AtOnce);
        else wait.ShouldBeGreaterThan(ParticipantStateMachine.LeaseDuration - AtOnce);
    });

    [Fact]
    public void A_coordinator_behind_a_firewall_that_refuses_connections_commits_without_a_restart() => Run(async () =>
    {
        int attempts = 0;

        await HoldKeyAsync(() =>
        {
            attempts++;
            return TimeAfterAsync(Fault.Refusal, PassAsync(TimeSpan.FromSeconds(1)));
        });

        attempts.ShouldBe(1);
    });

    [Theory]
    [InlineData(0, false)]
    [InlineData(0, true)]
    [InlineData(10, false)]
    [InlineData(10, true)]
    public void A_cut_off_node_serves_again_when_its_silent_members_exit(int failoverSeconds, bool areUnlisted) => Run(
        async () =>
        {
            await CutOffAsync();
            if (areUnlisted) _nodes["a"].Members.Set([A]);
            await PassAsync(TimeSpan.FromSeconds(3));
            _nodes["a"].Node.Api.Health.IsCutOff.ShouldBeTrue();

            foreach (Member member in _members[1..]) await ExitAsync(member);
            SetLinksOfA(InProcessLinkState.Up);
            await PassAsync(TimeSpan.FromSeconds(4));

            _nodes["a"].Node.Api.Health.IsCutOff.ShouldBeFalse();
            await On("a").SetAsync(_key, new CacheValue("served"u8.ToArray()));
        },
        failoverSeconds);

    [Theory]
    [InlineData(0)]
    [InlineData(10)]
    public void A_firewall_that_refuses_connections_does_not_end_a_separation(int failoverSeconds) => Run(
        async () =>
        {
            await CutOffAsync();

            SetLinksOfA(InProcessLinkState.Refused);
            await PassAsync(TimeSpan.FromSeconds(10));

            _nodes["a"].Node.Views.Current.Links.ShouldAllBe(link => link.RefusesConnections);
            _nodes["a"].Node.Api.Health.IsCutOff.ShouldBeTrue();
        },
        failoverSeconds);

    [Theory]
    [InlineData(1, "a")]
    [InlineData(3, "a")]
    [InlineData(3, "b")]
    public void No_update_is_refused_if_an_exiting_member_closes_its_port_first(int minMembers, string owner) => Run(
        async () =>
        {
            CacheKey key = FindKey(owner);
            await On("b").IncrementAsync(key, 40);
            foreach (Member other in _members[1..]) _network.SetLink(A, other, InProcessLinkState.Refused);
            await ClosePortOfAAsync();

            Task<long>[] increments = [On("b").IncrementAsync(key).AsTask(), On("c").IncrementAsync(key).AsTask()];
            await PassAsync(AtOnce);
            await ExitAsync(A);

            (await Task.WhenAll(increments)).ShouldBe([41, 42], ignoreOrder: true);
        },
        minMembers: minMembers);

    [Fact]
    public void Updates_wait_only_a_second_for_the_exit_of_an_owner_that_refuses_connections() => Run(async () =>
    {
        await ClosePortOfAAsync();
        long start = _time.GetTimestamp();

        CacheException error = await Assert.ThrowsAsync<CacheException>(
            () => On("b").IncrementAsync(_key, cancellationToken: TestContext.Current.CancellationToken).AsTask());

        error.Failure.ShouldBe(CacheFailure.UpdateRefused);
        _time.GetElapsedTime(start).TotalSeconds.ShouldBe(1, tolerance: 0.1);
    });

    private CacheGroup On(string name) => _nodes[name].Node.GetGroup(PinyonNodeOptions.DefaultGroup);

    private CacheKey FindKey(string owner) =>
        Enumerable.Range(0, 100).Select(i => $"{i}").First(key => On("a").GetOwner(key).Name == owner);

    private Task PassAsync(TimeSpan duration) => Task.Delay(duration, _time);

    private async Task AcquireAsync(string name) =>
        (await On(name).Api.Leases.AcquireAsync(new LoadLeaseHandle(_key), _ => new(true), default)).ShouldBeTrue();

    private async Task HoldKeyAsync(Func<Task> whileLocked)
    {
        TransactionCoordinator transaction = On("c").Api.CreateTransaction(TransactionMode.Locking);
        await transaction.RunAsync(async () =>
        {
            await On("c").Api.LockAsync(transaction, [_key]);
            await whileLocked();
            return true;
        });
    }

    private async Task<TimeSpan> TimeAfterAsync(Fault fault, Task waiter)
    {
        long start = _time.GetTimestamp();
        if (fault is Fault.Exit) await ExitAsync(C);
        if (fault is Fault.Silence) _network.SetLink(C, A, InProcessLinkState.Silent);
        if (fault is Fault.Refusal)
        {
            _network.RefuseConnections(A, C);
            (await _nodes["a"].Node.PingAsync("c")).ShouldBeFalse();
            _nodes["a"].Node.Views.Current.FindLink("c")!.RefusesConnections.ShouldBeTrue();
        }

        await waiter;
        return _time.GetElapsedTime(start);
    }

    private async Task ExitAsync(Member member)
    {
        // A process that has exited sends nothing more, whereas a node that is being disposed may.
        foreach (Member other in _members) _network.SetLink(member, other, InProcessLinkState.Refused);
        _network.StopMember(member);
        await _nodes[member.Name].Node.DisposeAsync();
    }

    // The connections that a has opened to the other members stay open.
    private async Task ClosePortOfAAsync()
    {
        foreach (Member other in _members[1..]) _network.RefuseConnections(other, A);
        foreach (Member other in _members[1..]) (await _nodes[other.Name].Node.PingAsync("a")).ShouldBeFalse();
    }

    private async Task CutOffAsync()
    {
        SetLinksOfA(InProcessLinkState.Silent);
        await PassAsync(TimeSpan.FromSeconds(8));
        _nodes["a"].Node.Api.Health.IsCutOff.ShouldBeTrue();
    }

    private void SetLinksOfA(InProcessLinkState state)
    {
        foreach (Member other in _members[1..])
        {
            _network.SetLink(A, other, state);
            _network.SetLink(other, A, state);
        }
    }

    private void Run(Func<Task> test, int failoverSeconds = 10, int minMembers = 1) =>
        VirtualTimeContext.Run(_time, TimeSpan.FromMinutes(2), async () =>
        {
            foreach (Member member in _members) Start(member, TimeSpan.FromSeconds(failoverSeconds), minMembers);
            try
            {
                await Task.WhenAll(_nodes.Values.Select(each => each.Node.JoinAsync()));
                await PassAsync(TimeSpan.FromSeconds(3));
                _key = FindKey(owner: "a");
                await test();
            }
            finally
            {
                foreach ((PinyonNode node, _) in _nodes.Values) await node.DisposeAsync();
            }
        });

    private void Start(Member member, TimeSpan updateFailoverTimeout, int minMembers)
    {
        var members = new MutableMembership(_members);
        var node = new PinyonNode(new PinyonNodeOptions
        {
            Name = member.Name,
            Membership = members,
            Transport = _network.CreateTransport(member, _time),
            MemoryBytes = 4 << 20,
            TimeProvider = _time,
            UpdateFailoverTimeout = updateFailoverTimeout,
            MinMembers = minMembers,
            WaitForJoin = true,
        });
        _network.Listen(member, node.Handler);
        _nodes[member.Name] = (node, members);
    }
}

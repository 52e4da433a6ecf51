using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;
using Pinyon.Tests.Loading;

namespace Pinyon.Tests.Migration;

/// <summary>
/// Tests batches of missing keys while slots move. A load takes two thirds of the request timeout, so a batch fails if
/// it waits for two loads in turn.
/// </summary>
public sealed class RedirectedBatchTests
{
    private const int LoadMilliseconds = 2000;

    private readonly ScriptedLoader _loader = new();

    [Theory]
    [InlineData('a')] // The redirect and the load have different owners.
    [InlineData('b')] // The member that redirects one key loads the other.
    [InlineData('c')] // The caller loads the other key itself.
    public void A_redirect_does_not_wait_for_the_load_of_another_key(char otherOwner) => Run("abc", async cluster =>
    {
        CacheKey moved = ChangingCluster.KeyOf(("abc", 'b'), ("abcd", 'd'));
        CacheKey other = ChangingCluster.KeyOf(("abc", otherOwner), ("abcd", otherOwner));
        cluster.Start("d", "abcd");
        foreach (char member in "ab") cluster.SetAt(member, "abcd");
        while (!cluster['d'].View.IsServing(moved.Slot)) await cluster.PassAsync(1);

        Task<IReadOnlyList<BatchGetResult>> read = cluster.On('c').GetManyAsync([other, moved]).AsTask();

        (await read).ShouldAllBe(result => result.Entry != null);
        _loader.Calls.ShouldBe([other, moved], ignoreOrder: true);
        cluster.On(otherOwner).Api.Analyzer.GetTotals().Sum(row => row.Misses).ShouldBe(1);
    });

    [Fact]
    public void A_redirect_to_a_silent_member_does_not_fail_the_other_keys() => Run("abc", async cluster =>
    {
        CacheKey served = ChangingCluster.KeyOf(("abc", 'a'), ("ab", 'a'));
        CacheKey inherited = ChangingCluster.KeyOf(("abc", 'c'), ("ab", 'a'));
        cluster.SetLinks("a", "bc", InProcessLinkState.Held);
        cluster.SetAt('a', "ab");
        await cluster.PassAsync(10);
        cluster['a'].View.IsServing(inherited.Slot).ShouldBeFalse();

        IReadOnlyList<BatchGetResult> results = await cluster.On('a').GetManyAsync([served, inherited]);

        results[0].Entry.ShouldNotBeNull();
    });

    [Fact]
    public void A_missing_key_beside_a_redirected_one_gets_TryAgain_from_its_owner() => Run("abc", async cluster =>
    {
        PeerItem[] items = [.. "ab".Select(owner => new PeerItem(ChangingCluster.KeyOf(("abc", owner))))];
        var request = new PeerRequest(PeerOperation.Load, cluster.On('b').Name, default, items);

        PeerResult[] results = await cluster['b'].GetLocalGroup(request.Group).Executor.ExecuteAsync(request, default);

        results.Select(result => (result.Status, result.Owner!.Name))
            .ShouldBe([(PeerStatus.Moved, "a"), (PeerStatus.TryAgain, "b")]);
    });

    [Fact]
    public void Redirects_from_several_owners_share_one_connection_to_an_unknown_member() => Run("ab", async cluster =>
    {
        HashSet<IPeer> connections = [];
        cluster.WrapTransport = transport => new RecordingTransport(transport, connections);
        cluster.Start("c", "abc");
        await cluster.ChangeAsync("abc");
        CacheKey[] keys = [.. "ab".Select(owner => ChangingCluster.KeyOf(("abc", owner), ("abcd", 'd')))];
        cluster.Start("d", "abcd");
        foreach (char member in "ab") cluster.SetAt(member, "abcd");
        await cluster.PassAsync(1000);

        (await cluster.On('c').GetManyAsync(keys)).ShouldAllBe(result => result.Entry != null);

        connections.ShouldHaveSingleItem();
    });

    [Theory]
    [InlineData("abc", "abcd")]
    [InlineData("abcd", "abc")]
    public void Batches_with_slow_loads_succeed_while_the_members_change(string before, string after) =>
        Run(before, async cluster =>
        {
            List<Task<IReadOnlyList<BatchGetResult>>> reads = [];
            if (after.Length > before.Length) cluster.Start("d", after);
            foreach (char member in "dabc")
            {
                cluster.SetAt(member, after);
                foreach (char caller in "abc")
                {
                    CacheKey[] keys = [.. Enumerable.Range(0, 12).Select(i => new CacheKey($"{reads.Count}:{i}"))];
                    reads.Add(cluster.On(caller).GetManyAsync(keys).AsTask());
                    await cluster.PassAsync(20);
                }
            }

            (await Task.WhenAll(reads)).SelectMany(results => results).ShouldAllBe(result => result.Entry != null);
        });

    private void Run(string names, Func<ChangingCluster, Task> test) => ChangingCluster.Run(
        names,
        ChangingCluster.Group().With(group =>
        {
            group.Loader = _loader.LoadAsync;
            group.LoadScheduler = new ImmediateScheduler();
        }),
        cluster =>
        {
            _loader.Script = async (_, _) =>
            {
                await cluster.PassAsync(LoadMilliseconds);
                return ScriptedLoader.Text("loaded");
            };
            return test(cluster);
        });

    /// <summary>Records the connections over which loads are sent to the member "d".</summary>
    private sealed class RecordingTransport(IPeerTransport transport, HashSet<IPeer> connections) : IPeerTransport
    {
        public IPeer Connect(Member member, IPeerObserver? observer = null) => member.Name == "d"
            ? new RecordingPeer(transport.Connect(member, observer), connections)
            : transport.Connect(member, observer);
    }

    private sealed class RecordingPeer(IPeer peer, HashSet<IPeer> connections) : IPeer
    {
        public ValueTask<PeerReply> SendAsync(PeerRequest request, TimeSpan timeout, CancellationToken token)
        {
            if (request.Operation is PeerOperation.Load) connections.Add(this);
            return peer.SendAsync(request, timeout, token);
        }

        public void Dispose() => peer.Dispose();
    }
}

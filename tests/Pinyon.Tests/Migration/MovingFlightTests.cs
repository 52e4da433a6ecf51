using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;
using Pinyon.Tests.Loading;

namespace Pinyon.Tests.Migration;

/// <summary>
/// Tests loads in a slot whose owner changes. Waiting callers get their result, and later callers start a new load.
/// </summary>
public sealed class MovingFlightTests
{
    private readonly ScriptedLoader _loader = new();

    public MovingFlightTests() => _loader.Hold();

    [Fact]
    public void A_load_in_a_migrating_slot_finishes_at_the_source_and_its_result_migrates() =>
        Run("abc", async cluster =>
        {
            CacheKey key = ChangingCluster.KeyOf(("abc", 'a'), ("abcd", 'd'));
            cluster.Start("d", "abcd");
            cluster.Transport.BeforeDelivery = async (_, request) =>
            {
                if (request.Operation is PeerOperation.Replicate) await cluster.PassAsync(200);
            };
            Task<CacheEntry?> early = cluster.On('b').GetAsync(key).AsTask();
            await CalledAsync(cluster, 1);
            CacheKey other = ChangingCluster.KeysOf(("abc", 'a'), ("abcd", 'd')).Last();
            await cluster.On('b').SetAsync(other, new CacheValue(new byte[1]));
            await cluster.ChangeAsync("abcd");
            await cluster.PassAsync(100);
            Task<CacheEntry?> late = cluster.On('b').GetAsync(key).AsTask();
            await cluster.PassAsync(1);

            _loader.Release(ScriptedLoader.Text("only"));

            ChangingCluster.TextOf(await early).ShouldBe("only");
            ChangingCluster.TextOf(await late).ShouldBe("only");
            await cluster.PassAsync(5000);
            cluster.StoredAt('d', key).ShouldBe("only");
            _loader.Calls.Count.ShouldBe(1);
        });

    [Fact]
    public void A_load_begun_before_the_node_owned_the_slot_is_neither_shared_nor_stored() =>
        Run("abc", async cluster =>
        {
            CacheKey key = ChangingCluster.KeyOf(("abc", 'a'), ("bc", 'b'));
            Task<PeerReply> redirected = LoadAsFallbackAsync(cluster, 'b', key);
            await CalledAsync(cluster, 1);
            await cluster.SetAsync('a', key, "written");
            await cluster.ChangeAsync("bc");

            Task<CacheEntry?> get = cluster.On('c').GetAsync(key).AsTask();
            await cluster.PassAsync(1000);
            _loader.Release(ScriptedLoader.Text("old"));

            (await redirected).Results[0].Value.ToArray().ShouldBe("old"u8.ToArray());
            ChangingCluster.TextOf(await get).ShouldBe("written");
            cluster.StoredAt('b', key).ShouldBe("written");
        });

    [Theory]
    [InlineData('a')]
    [InlineData('b')]
    public void A_caller_that_must_load_again_after_the_slot_has_moved_goes_to_the_new_owner(char caller) =>
        Run("abc", async cluster =>
        {
            CacheKey key = ChangingCluster.KeyOf(("abc", 'a'), ("abcd", 'd'));
            cluster.Start("d", "abcd");
            Task<CacheEntry?> early = cluster.On('b').GetAsync(key).AsTask();
            await CalledAsync(cluster, 1);
            await cluster.On('c').RemoveByTagAsync("tag");
            Task<CacheEntry?> late = cluster.On(caller).GetAsync(key).AsTask();
            await cluster.PassAsync(1);
            await cluster.ChangeAsync("abcd");
            await cluster.PassAsync(1000);
            await cluster.SetAsync('d', key, "written");

            _loader.Script = (_, _) => new(ScriptedLoader.Text("loaded again"));
            _loader.Release(ScriptedLoader.Text("old") with { Tags = ["tag"] });

            ChangingCluster.TextOf(await early).ShouldBe("old");
            ChangingCluster.TextOf(await late).ShouldBe("written");
            _loader.Calls.Count.ShouldBe(1);
        });

    [Fact]
    public void A_leaving_node_finishes_the_loads_for_which_callers_wait() => Run("abc", async cluster =>
    {
        Task<CacheEntry?> get = cluster.On('b').GetAsync(ChangingCluster.KeyOf(("abc", 'a'))).AsTask();
        await CalledAsync(cluster, 1);

        Task leave = cluster['a'].LeaveAsync();
        await cluster.PassAsync(2000);
        leave.IsCompleted.ShouldBeFalse();
        _loader.Release(ScriptedLoader.Text("only"));
        await leave;
        await cluster.StopAsync('a');

        ChangingCluster.TextOf(await get).ShouldBe("only");
        _loader.Calls.Count.ShouldBe(1);
    });

    [Fact]
    public void A_hanging_load_delays_a_leave_only_until_its_callers_ask_the_new_owner() => Run("abc", async cluster =>
    {
        Task<CacheEntry?> get = cluster.On('b').GetAsync(ChangingCluster.KeyOf(("abc", 'a'))).AsTask();
        await CalledAsync(cluster, 1);

        Task leave = cluster['a'].LeaveAsync();
        _loader.Script = (_, _) => new(ScriptedLoader.Text("again"));
        await cluster.PassAsync(3200);

        leave.IsCompletedSuccessfully.ShouldBeTrue();
        ChangingCluster.TextOf(await get).ShouldBe("again");
    });

    [Fact]
    public void A_view_change_does_not_interrupt_loads_in_slots_that_stay() => Run("abc", async cluster =>
    {
        CacheKey key = ChangingCluster.KeyOf(("abc", 'a'), ("abcd", 'a'));
        cluster.Start("d", "abcd");
        Task<CacheEntry?> early = cluster.On('b').GetAsync(key).AsTask();
        await CalledAsync(cluster, 1);
        await cluster.ChangeAsync("abcd");
        Task<CacheEntry?> late = cluster.On('d').GetAsync(key).AsTask();
        await cluster.PassAsync(1);

        _loader.Release(ScriptedLoader.Text("only"));

        ChangingCluster.TextOf(await early).ShouldBe("only");
        ChangingCluster.TextOf(await late).ShouldBe("only");
        _loader.Calls.Count.ShouldBe(1);
    });

    private void Run(string names, Func<ChangingCluster, Task> test) => ChangingCluster.Run(
        names,
        ChangingCluster.Group().With(group =>
        {
            group.Loader = _loader.LoadAsync;
            group.LoadScheduler = new ImmediateScheduler();
        }),
        test);

    private async Task CalledAsync(ChangingCluster cluster, int times)
    {
        while (_loader.Calls.Count < times) await cluster.PassAsync(1);
    }

    private static Task<PeerReply> LoadAsFallbackAsync(ChangingCluster cluster, char node, CacheKey key)
    {
        var header = new PeerHeader(
            cluster[node].RingChecksum, Clock: 0, IsRedirected: false, NotAfter: 0, WaitMilliseconds: 2000)
        {
            FallbackRank = 1,
        };
        return cluster[node].Handler.HandleAsync(
            new PeerRequest(PeerOperation.Load, PinyonNodeOptions.DefaultGroup, header, [new PeerItem(key)]),
            TestContext.Current.CancellationToken).AsTask();
    }
}

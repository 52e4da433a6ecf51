using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;
using Pinyon.Tests.Loading;

namespace Pinyon.Tests.Migration;

/// <summary>
/// Members leave, restart or are removed from the list while another member is lost. No write may be lost.
/// </summary>
public sealed class ChangeDuringLossTests
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Fallback_ThatHasLeft_SendsWritesToTheNextOne(bool isOwnerLostFirst) =>
        ChangingCluster.Run("abcd", ChangingCluster.Group(), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("abcd");
            if (isOwnerLostFirst) cluster.SetLinks("a", "bcd", InProcessLinkState.Silent);
            await cluster['b'].LeaveAsync();
            cluster.SetLinks("a", "bcd", InProcessLinkState.Silent);
            await cluster.PassAsync(10_000);

            await cluster.SetAsync('d', key, "instead");
            await cluster.StopAsync('b');
            cluster.SetLinks("a", "cd", InProcessLinkState.Up);
            await cluster.PassAsync(10_000);

            (await cluster.GetAsync('a', key)).ShouldBe("instead");
        });

    [Fact]
    public void Fallback_ThatHasMigratedItsSlots_RedirectsReadsToTheCurrentOwner() =>
        ChangingCluster.Run("abcd", ChangingCluster.Group(), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("abcd");
            await cluster.CutOffAsync('a', "bcd");
            await cluster.SetAsync('d', key, "first");
            await cluster['b'].LeaveAsync();

            await cluster.SetAsync('d', key, "second");

            (await cluster.GetAsync('d', key)).ShouldBe("second");
        });

    [Theory]
    [InlineData('b')]
    [InlineData('L')]
    public void Fallback_ThatIsStillJoining_DoesNotReportAReplicatedKeyAsMissing(char reader) =>
        ChangingCluster.Run("abcL", ChangingCluster.Group(replicas: 2), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("abc");
            await cluster.SetAsync('a', key, "kept");
            await cluster.StopAsync('a');
            await cluster.StopAsync('b');
            (await cluster.GetAsync('L', key)).ShouldBe("kept");

            cluster.SetLinks("b", "c", InProcessLinkState.Held);
            cluster.Start("b", "abcL");
            await cluster.PassAsync(10);
            (await cluster['L'].PingAsync("b")).ShouldBeTrue();
            Task<string?> read = cluster.GetAsync(reader, key);
            await cluster.PassAsync(100);
            cluster.SetLinks("b", "c", InProcessLinkState.Up);

            (await read).ShouldBe("kept");
        });

    [Fact]
    [Trait("Tier", "integration")]
    public void Write_OfAFallback_ThatTheNewOwnerHasRemoved_StaysRemovedWhenTheOwnerReturns() =>
        ChangingCluster.Run("ac", ChangingCluster.Group(), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("abc");
            await cluster.CutOffAsync('a', "c");
            cluster.SetLinks("a", "b", InProcessLinkState.Silent);
            await cluster.SetAsync('c', key, "removed");
            cluster.Start("b", "abc");
            await cluster.ChangeAsync("abc");
            await cluster.PassAsync(10_000);
            await cluster.On('b').RemoveAsync(key);
            await cluster.PassAsync(TimeSpan.FromMinutes(12).TotalMilliseconds);

            cluster.SetLinks("a", "b", InProcessLinkState.Up);
            await cluster.PassAsync(TimeSpan.FromMinutes(12).TotalMilliseconds);
            cluster.SetLinks("a", "c", InProcessLinkState.Up);
            await cluster.PassAsync(10_000);

            (await cluster.GetAsync('a', key)).ShouldBeNull();
        });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Load_AsFallbackForAFrozenOwner_YieldsToTheOwnersValueAfterTheFallbackHasLeft(bool loadsFirst) =>
        ChangingCluster.Run("abc", Loading(replicas: 0), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("abc");
            await cluster.SetAsync('a', key, "set");
            await cluster.CutOffAsync('a', "bc");
            if (loadsFirst) await cluster.On('b').GetAsync(key);
            await cluster['b'].LeaveAsync();
            await cluster.StopAsync('b');
            ChangingCluster.TextOf(await cluster.On('c').GetAsync(key)).ShouldBe("loaded");

            cluster.SetLinks("a", "c", InProcessLinkState.Up);
            await cluster.PassAsync(10_000);

            (await cluster.GetAsync('c', key)).ShouldBe("set");
        });

    [Fact]
    public void Write_OfAFallback_ForAnOwnerThatHasLeft_GoesToTheCurrentOwner() =>
        ChangingCluster.Run("abc", ChangingCluster.Group(), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("abc");
            await cluster.SetAsync('a', key, "old");
            await cluster.CutOffAsync('b', "ac");
            await cluster.SetAsync('b', key, "instead");
            await cluster['a'].LeaveAsync();

            cluster.SetLinks("b", "ac", InProcessLinkState.Up);
            await cluster.PassAsync(5_000);
            await cluster.StopAsync('a');
            cluster.Start("a", "abc");
            await cluster.PassAsync(10_000);

            (await cluster.GetAsync('a', key)).ShouldBe("instead");
        });

    [Fact]
    public void Write_OfAFallback_ForAnOwnerThatGoesOffTheList_GoesToTheNextOwner() =>
        ChangingCluster.Run("abc", ChangingCluster.Group(), async cluster =>
        {
            // The hint stays queued, although `c` again reaches both members that precede it in the preference list.
            CacheKey key = ChangingCluster.KeyInOrder("abc");
            await cluster.CutOffAsync('c', "ab");
            await cluster.SetAsync('c', key, "instead");
            var release = new TaskCompletionSource();
            cluster.Transport.BeforeDelivery = (to, request) =>
                to.Name == "a" && request.Operation is PeerOperation.Replicate ? new(release.Task) : default;
            cluster.SetLinks("c", "ab", InProcessLinkState.Up);
            await cluster.PassAsync(2_000);

            await cluster.ChangeAsync("bc");
            await cluster.PassAsync(10_000);

            (await cluster.GetAsync('b', key)).ShouldBe("instead");
        });

    [Fact]
    public void Write_OfAFallback_OutlastsItsSpareReplica() =>
        ChangingCluster.Run("ac", ChangingCluster.Group(replicas: 1), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("abc");
            await cluster.SetAsync('a', key, "old");
            cluster.SetLinks("c", "ab", InProcessLinkState.Silent);
            cluster.Start("b", "abc");
            await cluster.ChangeAsync("abc");
            await cluster.CutOffAsync('c', "ab");
            await cluster.SetAsync('c', key, "instead");

            cluster.SetLinks("c", "b", InProcessLinkState.Up);
            await cluster.PassAsync(5_000);
            cluster.StoredAt('c', key).ShouldBe("instead");
            cluster.SetLinks("c", "a", InProcessLinkState.Up);
            await cluster.PassAsync(10_000);

            (await cluster.GetAsync('a', key)).ShouldBe("instead");
        });

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void Load_OfAFallback_YieldsToTheValueOfAnOwnerThatLeaves(int replicas) =>
        ChangingCluster.Run("abc", Loading(replicas), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("abc");
            cluster.Transport.BeforeDelivery = (_, request) => request.Operation is PeerOperation.Replicate
                ? throw new PeerException(PeerFailure.Busy, "The replica misses it.")
                : default;
            await cluster.SetAsync('a', key, "set");
            await cluster.CutOffAsync('b', "a");
            cluster.Transport.BeforeDelivery = null;
            await cluster.PassAsync(10);
            ChangingCluster.TextOf(await cluster.On('b').GetAsync(key)).ShouldBe("loaded");

            cluster.SetLinks("b", "a", InProcessLinkState.Up);
            await cluster['a'].PingAsync("b");
            await cluster['a'].LeaveAsync();

            (await cluster.GetAsync('b', key)).ShouldBe("set");
        });

    [Fact]
    public void Load_OfAFallback_AfterItsOwnRemoval_DoesNotYield() =>
        ChangingCluster.Run("abc", Loading(replicas: 0), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("abc");
            await cluster.SetAsync('a', key, "removed");
            await cluster.CutOffAsync('b', "a");
            await cluster.On('b').RemoveAsync(key);
            await cluster.On('b').GetAsync(key);

            cluster.SetLinks("b", "a", InProcessLinkState.Up);
            await cluster['a'].LeaveAsync();

            cluster.StoredAt('b', key).ShouldBe("loaded");
        });

    [Fact]
    public void Replica_ThatHasMissedALeave_DoesNotReplaceANewerWrite() =>
        ChangingCluster.Run("abc", ChangingCluster.Group(replicas: 1), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("abc");
            await cluster.SetAsync('a', key, "old");
            await cluster.CutOffAsync('b', "ac");
            await cluster['a'].LeaveAsync();
            await cluster.StopAsync('a');
            await cluster.SetAsync('c', key, "new");
            cluster.Transport.Latency = () => TimeSpan.FromMilliseconds(5);

            cluster.Start("a", "abc");
            cluster.SetLinks("b", "a", InProcessLinkState.Up);
            await cluster.PassAsync(200);

            (await cluster.GetAsync('a', key)).ShouldBe("new");
        });

    [Theory]
    [InlineData("a")]
    [InlineData("ac")]
    public void Replica_ThatIsCutOffWhileItsOwnerRestarts_SendsItsEntriesLater(string from) =>
        ChangingCluster.Run("abc", ChangingCluster.Group(replicas: 1), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("abc");
            await cluster.SetAsync('a', key, "kept");
            cluster.SetLinks("b", from, InProcessLinkState.Silent);
            await cluster.StopAsync('a');
            await cluster.PassAsync(100);
            cluster.Start("a", "abc");
            await cluster.PassAsync(20_000);

            cluster.SetLinks("b", from, InProcessLinkState.Up);
            await cluster.PassAsync(10_000);

            (await cluster.GetAsync('a', key)).ShouldBe("kept");
        });

    [Fact]
    public void Member_ThatMissedARestart_ReturnsTheSlotsOfEachMemberThatItReachesAgain() =>
        ChangingCluster.Run("abc", ChangingCluster.Group(), async cluster =>
        {
            await cluster.SetAsync('b', ChangingCluster.KeyInOrder("bac"), "any");
            await cluster.CutOffAsync('b', "ac");
            await cluster.StopAsync('a');
            cluster.Start("a", "abc");
            await cluster.PassAsync(10_000);

            cluster.SetLinks("b", "a", InProcessLinkState.Up);
            await cluster.PassAsync(5_000);
            (cluster['b'].View.ServedSlots & cluster['a'].View.AssignedSlots).Count.ShouldBe(0);
            cluster.SetLinks("b", "c", InProcessLinkState.Up);
            await cluster.PassAsync(5_000);

            cluster.ShouldBeSettled("abc");
        });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    [Trait("Tier", "integration")]
    public void Replica_ThatWasCutOffForLong_ResurrectsNoKeyAfterALeave(bool missesTheStart) =>
        ChangingCluster.Run("abc", ChangingCluster.Group(replicas: 1), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("abc");
            await cluster.SetAsync('a', key, "removed");
            await cluster.CutOffAsync('b', "ac");
            await cluster.On('a').RemoveAsync(key);
            await cluster.PassAsync(TimeSpan.FromMinutes(12).TotalMilliseconds);
            await cluster['a'].LeaveAsync();
            await cluster.StopAsync('a');

            cluster.Start("a", "abc");
            if (missesTheStart) await cluster.PassAsync(10_000);
            cluster.SetLinks("b", "ac", InProcessLinkState.Up);
            await cluster.PassAsync(10_000);

            (await cluster.GetAsync('a', key)).ShouldBeNull();
        });

    [Fact]
    public void Replica_ThatLeaves_ServesReadsAsFallback() =>
        ChangingCluster.Run("abc", ChangingCluster.Group(replicas: 1), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("abc");
            await cluster.SetAsync('a', key, "kept");
            await cluster['b'].LeaveAsync();

            await cluster.StopAsync('a');

            (await cluster.GetAsync('c', key)).ShouldBe("kept");
        });

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void Slots_OfAMemberThatStaysAway_MoveToAFallbackThatHasWrittenAlready(int replicas) =>
        ChangingCluster.Run("abc", ChangingCluster.Group(replicas), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("abc");
            await cluster.SetAsync('a', key, "old");
            await cluster.CutOffAsync('b', "ac");
            await cluster['a'].LeaveAsync();
            await cluster.StopAsync('a');
            await cluster.SetAsync('b', key, "new");

            cluster.SetLinks("b", "c", InProcessLinkState.Up);
            await cluster.PassAsync(20_000);

            (await cluster.GetAsync('c', key)).ShouldBe("new");
        });

    [Fact]
    public void Replica_ThatNeverMetTheKilledOwner_SendsTheEntriesThatAnEmptyOwnerLacks() =>
        ChangingCluster.Run("abc", ChangingCluster.Group(replicas: 1), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("abc");
            await cluster.SetAsync('a', key, "kept");
            await cluster.StopAsync('a');
            cluster.Start("a", "abc", isReady: false);

            await cluster['a'].JoinAsync();
            await cluster.PassAsync(10_000);

            (await cluster.GetAsync('a', key)).ShouldBe("kept");
        });

    [Fact]
    public void Read_AtAMemberThatJoins_DoesNotWaitForASilentOne() =>
        ChangingCluster.Run("bcd", ChangingCluster.Group(), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("abcd");
            await cluster.SetAsync('b', key, "kept");
            cluster.SetLinks("a", "d", InProcessLinkState.Silent);
            cluster.Transport.BeforeDelivery = async (_, request) =>
                await cluster.PassAsync(request.Operation is PeerOperation.Replicate ? 500 : 0);
            cluster.Start("a", "abcd");
            await cluster.ChangeAsync("abcd");

            Task<string?> read = cluster.GetAsync('c', key);
            await cluster.PassAsync(10);

            read.IsCompleted.ShouldBeTrue();
            (await read).ShouldBe("kept");
        });

    [Fact]
    public void Replica_ThatLearnsOfItsRoleAfterTheOwner_RetainsTheReplicatedEntries() =>
        ChangingCluster.Run("abcd", ChangingCluster.Group(replicas: 1), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("abcd");
            await cluster.SetAsync('a', key, "kept");
            await cluster.StopAsync('b');

            cluster.SetAt('a', "acd");
            await cluster.PassAsync(500);
            await cluster.ChangeAsync("acd");
            await cluster.PassAsync(10_000);

            cluster.StoredAt('c', key).ShouldBe("kept");
        });

    [Fact]
    public void Leave_AfterAClearThatASilentMemberHasMissed_WaitsForIt() =>
        ChangingCluster.Run("ab", ChangingCluster.Group(), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("ba");
            await cluster.SetAsync('b', key, "cleared");
            await cluster.CutOffAsync('a', "b");
            await cluster.On('a').ClearAsync(CancellationToken.None);

            Task leave = cluster['a'].LeaveAsync();
            await cluster.PassAsync(5_000);
            leave.IsCompleted.ShouldBeFalse();
            cluster.SetLinks("a", "b", InProcessLinkState.Up);
            await leave;

            (await cluster.GetAsync('b', key)).ShouldBeNull();
        });

    private static GroupOptions Loading(int replicas) => ChangingCluster.Group(replicas).With(group =>
    {
        group.Loader = new ScriptedLoader().LoadAsync;
        group.LoadScheduler = new ImmediateScheduler();
    });
}
